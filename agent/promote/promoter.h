/* promoter.h - replication and promotions for the servers of one pool.
 *
 * The promoter has a driver (server_driver.h) for each server with replicas. A driver polls the
 * server's instances and decides what to do. The promoter writes these decisions to the pool's
 * primaries node (primaries_node.h). The promoter also answers operators' requests for a promotion,
 * and publishes the servers' status in pools/P/copies.
 *
 * Threads:   the event loop's thread. Callbacks never come from within a call.
 * Ownership: plans are borrowed for the call. Free the promoter after the store.
 * Errors:    if a write to the tree fails, all drivers are freed, and on_change is called.
 */
#ifndef TWINRING_AGENT_PROMOTE_PROMOTER_H
#define TWINRING_AGENT_PROMOTE_PROMOTER_H

#include "agent/promote/admission.h"
#include "agent/promote/primaries_node.h"
#include "agent/promote/server_driver.h"
#include "agent/store/mirror.h"

struct promoter_events {
	/* Something has changed. The owner must pass in the pool's servers again (see
	 * promoter_begin()), and call promoter_admission() again. */
	void (*on_change)(void *ctx);
	/* `what` is the name of an event, for the log and for webhooks. */
	void (*on_event)(void *ctx, const char *what, const char *server, const char *why);
	void *ctx;
};

struct promoter;

struct promoter *promoter_new(const struct primaries_node_home *home, struct mirror *mirror,
			      const char *pool, const struct promoter_events *events);

/* To tell the promoter which servers the pool has, call promoter_begin(), then promoter_plan() for
 * each server, then promoter_end(). If a server is left out, its driver is freed and its record is
 * deleted. Pass true as `has_replicas` if any server needs a driver.
 *
 * If promoter_begin() returns false, skip the other two calls. In that case either there is nothing
 * to do, or this coordinator has no write access to the primaries node yet. */
bool promoter_begin(struct promoter *p, bool has_replicas);
/* The server's record. NULL if it has none, or promoter_begin() has not returned true yet. */
const struct primary_record *promoter_record(const struct promoter *p, const char *server);
void promoter_plan(struct promoter *p, const struct server_driver_plan *plan,
		   enum nannies_view nannies);
void promoter_end(struct promoter *p);

/* Decide whether the pending spec may be applied. ADMISSION_GOOD means that each server of that
 * spec either has a primary with a label, or is down. A server that is down does not delay the
 * spec: the driver sets that server up later, when the server answers.
 *
 * Labels are written only after all servers have passed the checks of admission.h. *is_judged_out
 * becomes true as soon as the servers have passed, even if some labels are not written yet. */
enum admission promoter_admission(struct promoter *p, bool *is_judged_out,
				  char why[REPORT_WHY_SIZE]);
/* Returns a new reference to {SERVER: REPORT}. replica_report.h has the format of a report. */
json_t *promoter_reports(const struct promoter *p);
/* Returns why the promoter cannot work, or NULL if it can. */
const char *promoter_problem(const struct promoter *p);
/* Stop all work. Call it when this agent is no longer the coordinator, or the pool is gone. */
void promoter_stop(struct promoter *p);
/* Sets *p to NULL; does nothing for NULL. */
void promoter_free(struct promoter **p);

#endif

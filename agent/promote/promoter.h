/* promoter.h - replication and promotions for the servers of one pool.
 *
 * The promoter holds the pool's primaries node (primaries_node.h), and a driver (server_driver.h)
 * for each server with replicas. It writes what the drivers decide, answers the requests of
 * operators, and publishes pools/P/copies.
 *
 * Threads:   the loop's. Callbacks never come from within a call.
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
	/* The owner must repeat promoter_begin() ... promoter_end(), and promoter_admission(). */
	void (*on_change)(void *ctx);
	/* `what` is the name of an event, for the log and for webhooks. */
	void (*on_event)(void *ctx, const char *what, const char *server, const char *why);
	void *ctx;
};

struct promoter;

struct promoter *promoter_new(const struct primaries_node_home *home, struct mirror *mirror,
			      const char *pool, const struct promoter_events *events);

/* Name the pool's servers: promoter_begin(), promoter_plan() for each server, promoter_end(). A
 * server that is not named loses its driver and its record. `has_replicas`: some server needs a
 * driver. False: there is nothing to do, or the primaries node is not taken yet; skip the other two
 * calls. */
bool promoter_begin(struct promoter *p, bool has_replicas);
/* The server's record, or NULL. Call it only after promoter_begin() has returned true. */
const struct primary_record *promoter_record(const struct promoter *p, const char *server);
void promoter_plan(struct promoter *p, const struct server_driver_plan *plan,
		   enum nannies_view nannies);
void promoter_end(struct promoter *p);

/* May the pending spec be applied? With ADMISSION_GOOD, each of its servers that answers has a
 * primary with a label. *is_judged_out is true if all servers have passed their checks, even if
 * some labels are not written yet. */
enum admission promoter_admission(struct promoter *p, bool *is_judged_out,
				  char why[REPORT_WHY_SIZE]);
/* {SERVER: as in replica_report.h}: a new reference. */
json_t *promoter_reports(const struct promoter *p);
/* Why the promoter cannot work; NULL: it can. */
const char *promoter_problem(const struct promoter *p);
/* Stop: this agent no longer coordinates, or the pool is gone. */
void promoter_stop(struct promoter *p);
/* Sets *p to NULL; does nothing for NULL. */
void promoter_free(struct promoter **p);

#endif

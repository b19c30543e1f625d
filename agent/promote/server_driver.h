/* server_driver.h - for one server with replicas: polls its instances, and carries out the rules.
 *
 * Each server has a driver with its own connections and timers, so servers never wait for each
 * other, nor for a pass of the coordinator.
 *
 * Threads:   the loop's. Callbacks come from timers, and must not free the driver.
 * Ownership: a plan is copied. The leadership and settings.former must outlive the driver.
 * Errors:    an order that fails is tried again; the case has the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_SERVER_DRIVER_H
#define TWINRING_AGENT_PROMOTE_SERVER_DRIVER_H

#include "agent/promote/replica_link.h"

struct server_driver_plan {
	struct case_settings settings;
	const struct pool_spec *pool;	  /* has the login and `primary_racks` */
	const struct server_spec *listed; /* in a ring in force; NULL with CASE_CANDIDATE */
	const struct server_spec *wanted; /* in a spec that waits; may be NULL */
	const struct endpoint *in_use;	  /* with CASE_CANDIDATE: proxies use it now; may be NULL */
};

struct server_driver;

struct server_driver_events {
	/* Write this STEP_RECORD, STEP_FORGET or STEP_ANSWER to the tree. The driver does nothing
	 * more until server_driver_resume(). */
	void (*on_write)(void *ctx, struct server_driver *s, const struct step *step);
	/* The rules have run, so the server's report may have changed. */
	void (*on_judged)(void *ctx, struct server_driver *s);
	void *ctx;
};

/* `record`: the server's record in the tree, or NULL. Call server_driver_plan() next. */
struct server_driver *server_driver_new(struct io_loop *loop, const struct leadership *leadership,
					const struct primary_record *record,
					const struct server_driver_events *events);
/* Cheap when nothing has changed. */
void server_driver_plan(struct server_driver *s, const struct server_driver_plan *plan);
/* Pass in the operator's unanswered request, or NULL, and the nannies' opinion of the primary. */
void server_driver_hear(struct server_driver *s, const struct promotion_wish *wish,
			enum nannies_view nannies);
/* If the server gets a new first record, its term will be higher than `term`. */
void server_driver_note_past_term(struct server_driver *s, uint64_t term);
/* Call it when the write to the tree has finished. `record` is the server's record now, or NULL. */
void server_driver_resume(struct server_driver *s, const struct primary_record *record);
const struct server_case *server_driver_case(struct server_driver *s);
/* Sets *s to NULL; does nothing for NULL. */
void server_driver_free(struct server_driver **driver);

#endif

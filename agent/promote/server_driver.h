/* server_driver.h - for one server with replicas: polls its instances, and carries out the steps
 * that the rules choose.
 *
 * Each server has a driver with its own connections and timers. So servers never wait for each
 * other, or for the coordinator's other work.
 *
 * Threads:   the event loop's thread. Callbacks come from timers, and must not free the driver.
 * Ownership: a plan is copied. The leadership and settings.former must outlive the driver.
 * Errors:    a batch that fails is tried again; the case has the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_SERVER_DRIVER_H
#define TWINRING_AGENT_PROMOTE_SERVER_DRIVER_H

#include "agent/promote/replica_link.h"

struct server_driver_plan {
	struct case_settings settings;
	const struct pool_spec *pool; /* supplies the login and the option `primary_racks` */
	/* The server as it is in a ring that proxies use now. NULL if settings.mode is
	 * CASE_CANDIDATE: a new spec gives the server its first replicas, but is not applied
	 * yet. */
	const struct server_spec *listed;
	/* the server as it is in a spec that is not applied yet, or NULL */
	const struct server_spec *wanted;
	/* with CASE_CANDIDATE: the address that proxies use now, or NULL */
	const struct endpoint *in_use;
};

struct server_driver;

struct server_driver_events {
	/* The owner must write this STEP_RECORD, STEP_FORGET or STEP_ANSWER to the tree. The driver
	 * takes no further step until server_driver_resume(). */
	void (*on_write)(void *ctx, struct server_driver *s, const struct step *step);
	/* The rules have run, so the server's report may have changed. */
	void (*on_judged)(void *ctx, struct server_driver *s);
	void *ctx;
};

/* `record`: the server's record in the tree, or NULL. Call server_driver_plan() next. */
struct server_driver *server_driver_new(struct io_loop *loop, const struct leadership *leadership,
					const struct primary_record *record,
					const struct server_driver_events *events);
/* Give the driver its current plan. This is cheap if nothing has changed. */
void server_driver_plan(struct server_driver *s, const struct server_driver_plan *plan);
/* `wish` is an operator's unanswered request for a promotion, or NULL. `nannies` is what most
 * nannies say about the primary's health. */
void server_driver_hear(struct server_driver *s, const struct promotion_wish *wish,
			enum nannies_view nannies);
/* Tell the driver that proxies may have seen this term (promotion number). If the driver later has
 * to create a new record for the server, that record starts with a higher term. */
void server_driver_remember_past_term(struct server_driver *s, uint64_t term);
/* Call it when the write to the tree has finished. `record` is the server's record now, or NULL. */
void server_driver_resume(struct server_driver *s, const struct primary_record *record);
const struct server_case *server_driver_case(struct server_driver *s);
/* Sets *s to NULL; does nothing for NULL. */
void server_driver_free(struct server_driver **driver);

#endif

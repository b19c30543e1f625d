/* server_driver.h - for one server with replicas: polls its instances, and carries out the rules.
 *
 * Each server has a driver with its own connections and timers, so servers never wait for each
 * other, nor for a pass of the coordinator.
 *
 * Threads:   the loop's. Callbacks come from timers, and must not free the driver.
 * Ownership: a plan is copied, but for the leadership and `former`, which must outlive it.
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
	/* The rules have run, so the report may be another one. */
	void (*on_judged)(void *ctx, struct server_driver *s);
	void *ctx;
};

/* `record`: the server's in the tree; NULL: it has none. Call server_driver_plan() next. */
struct server_driver *server_driver_new(struct io_loop *loop, const struct leadership *leadership,
					const struct primary_record *record,
					const struct server_driver_events *events);
/* Cheap when nothing has changed. */
void server_driver_plan(struct server_driver *s, const struct server_driver_plan *plan);
/* `wish`: NULL unless one is open. */
void server_driver_hear(struct server_driver *s, const struct promotion_wish *wish,
			enum nannies_view nannies);
/* A first record gets a higher term than this. */
void server_driver_note_past_term(struct server_driver *s, uint64_t term);
/* The write has ended, and this is the record now; NULL: there is none. */
void server_driver_resume(struct server_driver *s, const struct primary_record *record);
const struct server_case *server_driver_case(struct server_driver *s);
/* Sets *s to NULL; does nothing for NULL. */
void server_driver_free(struct server_driver **driver);

#endif

/* steward.h - looks after one server with replicas: asks its copies, and carries out the rules.
 *
 * Each server has a steward with its own connections and timers, so servers never wait for each
 * other, nor for a pass of the coordinator.
 *
 * Threads:   the loop's. Callbacks come from timers, and must not free the steward.
 * Ownership: a plan is copied, but for the leadership and `former`, which must outlive it.
 * Errors:    an order that fails is tried again; the case has the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_STEWARD_H
#define TWINRING_AGENT_PROMOTE_STEWARD_H

#include "agent/promote/copy_link.h"

struct steward_plan {
	struct case_settings settings;
	const struct pool_spec *pool;	  /* has the login and `primary_racks` */
	const struct server_spec *listed; /* in a ring in force; NULL with CASE_CANDIDATE */
	const struct server_spec *wanted; /* in a spec that waits; may be NULL */
	const struct endpoint *in_use;	  /* with CASE_CANDIDATE: proxies use it now; may be NULL */
};

struct steward;

struct steward_events {
	/* Write this STEP_RECORD, STEP_FORGET or STEP_ANSWER to the tree. The steward does nothing
	 * more until steward_resume(). */
	void (*on_write)(void *ctx, struct steward *s, const struct step *step);
	/* The rules have run, so the report may be another one. */
	void (*on_judged)(void *ctx, struct steward *s);
	void *ctx;
};

/* `record`: the server's in the tree; NULL: it has none. Call steward_plan() next. */
struct steward *steward_new(struct io_loop *loop, const struct leadership *leadership,
			    const struct primary_record *record,
			    const struct steward_events *events);
/* Cheap when nothing has changed. */
void steward_plan(struct steward *s, const struct steward_plan *plan);
/* `wish`: NULL unless one is open. */
void steward_hear(struct steward *s, const struct promotion_wish *wish, enum nannies_view nannies);
/* A first record gets a higher term than this. */
void steward_note_past_term(struct steward *s, uint64_t term);
/* The write has ended, and this is the record now; NULL: there is none. */
void steward_resume(struct steward *s, const struct primary_record *record);
const struct server_case *steward_case(struct steward *s);
/* Sets *s to NULL; does nothing for NULL. */
void steward_free(struct steward **s);

#endif

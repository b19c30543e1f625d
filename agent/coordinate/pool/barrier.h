/* barrier.h - which agents have acknowledged the step in force, and which ones it still waits for.
 *
 * Every registered agent counts, connected or not. A silent one is passed over only in a
 * transition, only when its proxies hold leases of that transition (agents/ID says so, as this must
 * outlive the agent's session), and only when those leases have certainly run out: by our own
 * clock, counted from when we saw its session end. An agent gives its proxies no lease before it is
 * in the list of live agents (see agent_lease() in agent.c), so what counts is that list as it was
 * after the step was published. Once a lost state was put back (see newer.h), no agent is passed
 * over before all have been heard.
 *
 * If hosts are switched off one after another, the latest one would delay each step. So with
 * deregister_after_ms a transition's total wait for silent agents is limited to the wait for one
 * agent; then it continues without them. A storage pool's labels stop their proxies: FORGOTTEN in
 * tests/model/transition_storage.pml.
 *
 * Ejections by vote and returns wait only for agents that have a session.
 *
 * Threads:   the agent's loop.
 * Ownership: a result is the caller's, until barrier_result_fini().
 * Errors:    none; what has not been read yet is `pending`.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_BARRIER_H
#define TWINRING_AGENT_COORDINATE_POOL_BARRIER_H

#include <jansson.h>

#include "agent/coordinate/pool/managed_pool.h"

struct barrier_result {
	bool pending;		  /* not known yet                          */
	bool acked;		  /* by every agent that counts             */
	bool heard;		  /* ... or at least by those of them that have a session */
	uint32_t registered;	  /* agents                                 */
	uint32_t missing;	  /* ... that count and have not acknowledged */
	uint32_t excluded;	  /* ... that were passed over              */
	json_t *agents, *reasons; /* the first of those missing: names, and texts that say why */
	/* A silent agent's acknowledgement ends with its session, though its proxies still run the
	 * state. These are the missing agents without such ones. */
	uint32_t behind;
	json_t *agents_behind;
};

/* The step in force, by clock_boot_us(), in ms. */
struct step_times {
	uint64_t epoch;
	uint32_t step;
	uint64_t seen_ms;  /* we first saw it then                 */
	uint64_t acked_ms; /* ... and that it was acknowledged; 0: not yet */
};

struct barrier *barrier_new(void);
void barrier_forget(struct managed_pool *mp);
/* Look at the step in force. */
void barrier_ask(struct managed_pool *mp, struct barrier_result *out);
void barrier_result_fini(struct barrier_result *b);
/* The transition waits for silent agents again, as if it had just begun. That gives JOB_FENCE its
 * turn after a step that their proxies must not miss. */
void barrier_wait_anew(struct managed_pool *mp);
/* Note since when the step in force is known, and since when it is acknowledged. */
const struct step_times *barrier_note_step(struct managed_pool *mp, bool acked);
/* Is the step in force older than agents need to follow one? */
bool barrier_is_late(const struct managed_pool *mp);
/* Names of the connections of live proxies, from the acknowledgements; NULL: not read yet. */
json_t *barrier_client_names(struct managed_pool *mp);
/* Delete what is left of older steps, once this one is acknowledged. */
void barrier_delete_old(struct managed_pool *mp, const struct barrier_result *b);

/* Note which registered agents have no session, and since when. In each pass, for all pools. */
void barrier_note_silent(struct coordination *c);
uint32_t barrier_silent_count(const struct coordination *c);
/* A registered agent that has had no session for less than `ms`, or NULL. */
const char *barrier_newly_silent(const struct coordination *c, uint32_t ms);
void barrier_forget_silent(struct coordination *c);

/* --- hosts that are gone ------------------------------------------------------------------- */

/* With deregister_after_ms the coordinator does by itself what `twinringctl agent deregister` does
 * by hand: it deletes agents/ID, and nobody waits for that agent any more. The time runs while this
 * coordinator is connected and sees that the agent has no session; a successor counts anew. It is
 * never shorter than the longest lease that a proxy of that host may have. With lease_ms 0 in any
 * pool, or while a state in the tree is in doubt, nobody is deregistered.
 *
 * The agent may come back at that very moment. It first makes live/ID, then writes agents/ID, also
 * when nothing in it has changed (see keeper_set()). So: read the version of agents/ID, look that
 * there is no live/ID, and delete agents/ID only if it still has that version. */
void barrier_deregister_silent(struct coordination *c);
/* The store is connected again: what was not seen meanwhile does not count. */
void barrier_watch_anew(struct coordination *c);
/* {AGENT: when it is deregistered unless it comes back, in ms since 1970}; a new reference. */
json_t *barrier_deregistrations(const struct coordination *c);

#endif

/* lost_servers.h - which servers a transition goes on without, and when a cache uses them again.
 *
 * Threads:   the agent's loop. The pool is in transition, and both of its rings have been read.
 * Ownership: a zeroed struct lost_servers is empty. The JSON that is returned stays in it.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_LOST_SERVERS_H
#define TWINRING_AGENT_COORDINATE_LOST_SERVERS_H

#include <jansson.h>

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/coordinate/transition/transition.h"

struct lost_servers {
	json_t *to_lose; /* servers that the next step adds to `lost`; NULL: none */
	/* Those of `lost` whose new address has their data, in this epoch; NULL: none. */
	json_t *has_data;
	uint64_t has_data_epoch;
};

/* Which servers count as lost from the next step on? A cache goes on without an ejected server; a
 * store waits for it until an operator gives it up: votes say that a server does not answer now,
 * not that it never will.
 * `given_up`: the server that an operator gives up now, or NULL. `has_data`: see jobs_has_data().
 */
void lost_servers_find(struct lost_servers *l, struct managed_pool *mp, const char *given_up,
		       const json_t *has_data);
/* `has_data`, if it is about this transition; else NULL. */
json_t *lost_servers_with_data(const struct lost_servers *l, const struct managed_pool *mp);
void lost_servers_forget(struct lost_servers *l);

/* A cache goes on without a lost server. That server misses the deletes of keys that move away from
 * it, and often it is well again long before the transition ends. So it is emptied before the
 * servers of the old ring are used again, and before the end. One that cannot be emptied is tried
 * again, but not waited for. */
bool lost_servers_are_stale(struct managed_pool *mp);
/* On the way back a lost server that is well again, and empty, takes part like any other. */
void lost_servers_take_back(struct managed_pool *mp, struct state_transition *t);
/* From this step on a lost server may miss more deletes: it has to be emptied once more. */
void lost_servers_forget_emptied(struct managed_pool *mp, const struct transition_choice *c);

#endif

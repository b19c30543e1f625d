/* lost_servers.h - which servers a transition goes on without.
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

/* Which servers count as lost from the next step on? Only an operator gives one up: votes say
 * that a server does not answer now, not that it never will.
 * `given_up`: the server that an operator gives up now, or NULL. `has_data`: see jobs_has_data().
 */
void lost_servers_find(struct lost_servers *l, struct managed_pool *mp, const char *given_up,
		       const json_t *has_data);
/* `has_data`, if it is about this transition; else NULL. */
json_t *lost_servers_with_data(const struct lost_servers *l, const struct managed_pool *mp);
void lost_servers_forget(struct lost_servers *l);

#endif

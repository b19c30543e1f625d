/* sweeper.h - deletes the stale copies that a transition or a return has left in a cache.
 *
 * The state names the servers that are unswept: they may have stale copies of keys that other
 * servers own. The sweeper deletes every key that proxies do not read at such a server, and then
 * takes the server off that list. A successor of the coordinator continues from the list.
 *
 * Until then no stale copy is read. A transition deletes them in PREPARE, before it gives keys to
 * the server. For ejections see eject/stale_copies.h.
 *
 * Threads:   the agent's loop.
 * Ownership: the caller keeps the pointer; sweeper_run() makes and frees the sweeper as needed.
 * Errors:    a sweep that fails is tried again; sweeper_problem() says why it failed.
 */
#ifndef TWINRING_AGENT_COORDINATE_SWEEPER_H
#define TWINRING_AGENT_COORDINATE_SWEEPER_H

#include "agent/coordinate/pool/managed_pool.h"

struct sweeper;

/* A pass of a pool. Its rings and its options are known. It may begin to
 * write the state. */
void sweeper_run(struct sweeper **slot, struct managed_pool *mp, const struct mirror_node *state);
/* "s0: ...": why a sweep is stalled; NULL: no sweep is stalled, or `w` is NULL. Valid until the
 * next pass.
 */
const char *sweeper_problem(const struct sweeper *w);
/* False if all is swept that can be, or `w` is NULL. */
bool sweeper_is_busy(const struct sweeper *w);
/* Sets *slot to NULL; NULL is a no-op. */
void sweeper_free(struct sweeper **slot);

#endif

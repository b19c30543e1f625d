/* sweeper.h - deletes the stale copies that a transition or the return of an ejected server has
 * left in a cache.
 *
 * The state names the servers that are unswept: they may have stale copies of keys that other
 * servers own. The sweeper deletes every key that proxies do not read at such a server, and then
 * takes the server off that list. A new coordinator continues from the list.
 *
 * No proxy reads a stale copy meanwhile. If a transition gives keys to an unswept server, it first
 * deletes the stale copies there, in its phase PREPARE. For ejections see eject/stale_copies.h.
 *
 * Threads:   the agent's loop.
 * Ownership: the caller keeps the pointer; sweeper_run() makes and frees the sweeper as needed.
 * Errors:    a sweep that fails is tried again; sweeper_problem() says why it failed.
 */
#ifndef TWINRING_AGENT_COORDINATE_SWEEPER_H
#define TWINRING_AGENT_COORDINATE_SWEEPER_H

#include "agent/coordinate/pool/managed_pool.h"

struct sweeper;

/* Call it in each pass over a pool whose rings and options are known. It may begin a write of the
 * state. */
void sweeper_run(struct sweeper **slot, struct managed_pool *mp, const struct mirror_node *state);
/* "s0: ...": why a sweep is stalled; NULL: no sweep is stalled, or `w` is NULL. Valid until the
 * next pass.
 */
const char *sweeper_problem(const struct sweeper *w);
/* False if all servers that can be swept are done, or if `w` is NULL. */
bool sweeper_is_busy(const struct sweeper *w);
/* Sets *slot to NULL; NULL is a no-op. */
void sweeper_free(struct sweeper **slot);

#endif

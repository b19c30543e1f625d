/* sweeper.h - deletes the stale copies that remain in a cache after a transition, or after the
 * return of an ejected server.
 *
 * A stale copy is a key on a server that no longer owns that key. The pool's state in the tree
 * lists the servers that may have stale copies: they are "unswept". On each unswept server, the
 * sweeper deletes the keys for which proxies go to other servers. It then takes the server off the
 * list. A new coordinator sweeps the servers that are still listed.
 *
 * A stale copy does no harm while it waits for the sweep, because no proxy reads it. If a
 * transition gives keys to an unswept server, the transition first deletes that server's stale
 * copies, in the phase PREPARE. For ejections see eject/stale_copies.h.
 *
 * An ejected server's keys are usually "held" at first (ejector.h): no other server may take them
 * over yet, and requests for them fail.
 *
 * Threads:   the agent's loop.
 * Ownership: the caller keeps the pointer; sweeper_run() makes and frees the sweeper as needed.
 * Errors:    a sweep that fails is tried again; sweeper_problem() says why it failed.
 */
#ifndef TWINRING_AGENT_COORDINATE_SWEEPER_H
#define TWINRING_AGENT_COORDINATE_SWEEPER_H

#include "agent/coordinate/pool/managed_pool.h"

struct sweeper;

/* Start or continue the sweeps. Call it in each pass of the coordinator over a pool, once the
 * pool's rings and options are known. It may begin a write of the state. */
void sweeper_run(struct sweeper **slot, struct managed_pool *mp, const struct mirror_node *state);
/* Returns why a sweep is stalled, as "SERVER: REASON". Returns NULL if no sweep is stalled, or if
 * `w` is NULL. The text is valid until the next sweeper_run().
 */
const char *sweeper_problem(const struct sweeper *w);
/* True if a sweep is running, or will be retried soon. `w` may be NULL. */
bool sweeper_is_busy(const struct sweeper *w);
/* Sets *slot to NULL; NULL is a no-op. */
void sweeper_free(struct sweeper **slot);

#endif

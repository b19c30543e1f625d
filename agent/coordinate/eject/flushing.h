/* flushing.h - flushes servers of a cache. It never flushes a server that may have keys of a
 * storage pool.
 *
 * A flush is asynchronous. Call flushing_run() in each pass of the coordinator over the pool, until
 * it returns true. The result stays true until flushing_forget().
 *
 * Threads:   the agent's loop.
 * Ownership: the managed pool has the list of flushes; flushing_forget() frees it.
 * Errors:    an attempt that fails is repeated; a notice in the pool's status says why it failed.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_FLUSHING_H
#define TWINRING_AGENT_COORDINATE_EJECT_FLUSHING_H

#include "agent/coordinate/pool/managed_pool.h"

/* True if it is certain that no storage pool has keys on this server. Only then may the server be
 * flushed, or swept of stale keys. */
bool flushing_is_allowed(const struct managed_pool *mp, const struct server_spec *s);
/* Flush the server `s` on behalf of the pool `mp`. The server's own pool, `of`, is either `mp` or a
 * pool that takes over keys from `mp`. The argument `name` is the name by which ejections refer to
 * the server (members.h). Returns true once the server is empty. */
bool flushing_run(struct managed_pool *mp, struct managed_pool *of, const char *name,
		  const struct server_spec *s);
bool flushing_is_done(const struct managed_pool *mp, const char *name);
/* True if some server has refused the flush, but counts as flushed because it has no keys. */
bool flushing_was_refused(const struct managed_pool *mp);
bool flushing_has_failed(const struct managed_pool *mp, const char *name);
/* Set up an ejected server after its flush: give it what the other servers have apart from keys,
 * such as Redis function libraries. Call it in each pass. Returns true once the set-up has finished
 * or timed out. */
bool flushing_set_up(struct managed_pool *mp, const struct pool_member *m);
/* Forget past flushes of the server `name` of `pool`, so that flushing_run() flushes it again. If
 * `name` is NULL, do so for all servers of `pool`. If `pool` is NULL, do so for all pools. */
void flushing_forget(struct managed_pool *mp, const char *pool, const char *name);

#endif

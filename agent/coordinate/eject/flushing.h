/* flushing.h - flushes servers of a cache, and never one that may have the keys of a storage pool.
 *
 * Repeat a call in each pass of the coordinator until it returns true. The result stays true until
 * flushing_forget().
 *
 * Threads:   the agent's loop.
 * Ownership: the pool has the list; flushing_forget() frees it.
 * Errors:    an attempt that fails is repeated; the pool's notices say why.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_FLUSHING_H
#define TWINRING_AGENT_COORDINATE_EJECT_FLUSHING_H

#include "agent/coordinate/pool/managed_pool.h"

/* May keys of this server be deleted: is it known that no storage pool has keys there? */
bool flushing_is_allowed(const struct managed_pool *mp, const struct server_spec *s);
/* Flush the server `s` of the pool `of`. That pool is `mp` itself, or a pool that takes over keys
 * from `mp`. `name` is the server's member name (members.h). True once the server is empty. */
bool flushing_run(struct managed_pool *mp, struct managed_pool *of, const char *name,
		  const struct server_spec *s);
bool flushing_is_done(const struct managed_pool *mp, const char *name);
/* True if some server has refused the flush, but counts as flushed because it has no keys. */
bool flushing_was_refused(const struct managed_pool *mp);
bool flushing_has_failed(const struct managed_pool *mp, const char *name);
/* Copy what the other servers have besides keys, such as function libraries, to a server that is
 * ejected and flushed. True: that is done, or has timed out. */
bool flushing_set_up(struct managed_pool *mp, const struct pool_member *m);
/* Forget past flushes, so that these servers are flushed again. `pool` NULL: all servers of all
 * pools; `name` NULL: all servers of `pool`. */
void flushing_forget(struct managed_pool *mp, const char *pool, const char *name);

#endif

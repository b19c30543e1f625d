/* flushing.h - flushes servers of a cache, and never one that may have the keys of a storage pool.
 *
 * Callers repeat a call in each pass until it returns true. It stays true until flushing_forget().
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
/* Flush the server `s` of the pool `of`, which is `mp` or takes over for it. `name` is its member
 * name (members.h). True once the server is empty. */
bool flushing_run(struct managed_pool *mp, struct managed_pool *of, const char *name,
		  const struct server_spec *s);
bool flushing_is_done(const struct managed_pool *mp, const char *name);
/* Has some server refused the flush, and counts as done because it has no keys? */
bool flushing_was_refused(const struct managed_pool *mp);
bool flushing_has_failed(const struct managed_pool *mp, const char *name);
/* Give a server that is out and flushed the other servers' state besides keys, such as function
 * libraries. True: that is done, or takes too long. */
bool flushing_set_up(struct managed_pool *mp, const struct pool_member *m);
/* Forget past flushes, so that these servers are flushed again. `pool` NULL: all servers of all
 * pools; `name` NULL: all servers of `pool`. */
void flushing_forget(struct managed_pool *mp, const char *pool, const char *name);

#endif

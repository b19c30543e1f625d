/* gutter_ttl.h - shortens the TTL of a gutter value, and never extends it.
 *
 * Redis 7 does that in one command. With older versions and with memcached, the proxy first asks
 * for the remaining TTL. No script is used, so the pool's user does not need EVAL.
 *
 * Threads:   the worker's own.
 * Ownership: each step keeps the view of `like`.
 * Errors:    if a step gets no answer, the proxy records a pending delete for the gutter value.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_TTL_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_TTL_H

#include "proxy/routes/gutter/gutter_keys.h"

/* Call it right after sending `like` to this server for the gutter value of `k`. Sends the commands
 * that limit the TTL, if any are needed. */
void gutter_ttl_limit(const struct server_pool *pool, uint32_t server, const struct request *like,
		      const struct gutter_key *k);
/* Remove the gutter value of `key` from this Redis server now. */
void gutter_ttl_expire(const struct server_pool *pool, uint32_t server, const struct request *like,
		       struct slice key);

#endif

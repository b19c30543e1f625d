/* gutter_ttl.h - shortens the TTL of a gutter value, and never extends it. gutter_gate.h defines
 * the terms.
 *
 * Redis 7 does that in one command, PEXPIRE with LT. With older versions and with memcached, the
 * proxy first asks for the remaining TTL. No script is used, so the pool's user does not need EVAL.
 *
 * Threads:   the worker's own.
 * Ownership: each command holds a reference to the snapshot of the client's request, `like`.
 * Errors:    if a command gets no answer, the proxy records a pending delete for the gutter value.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_TTL_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_TTL_H

#include "proxy/routes/gutter/gutter_keys.h"

/* Send the commands that limit the TTL of the gutter value of `k`, if any are needed. Call it right
 * after sending the client's request `like` to this gutter server. */
void gutter_ttl_limit(const struct server_pool *pool, uint32_t server, const struct request *like,
		      const struct gutter_key *k);
/* Remove the gutter value of `key` from this Redis server now. */
void gutter_ttl_expire(const struct server_pool *pool, uint32_t server, const struct request *like,
		       struct slice key);

#endif

/* gutter_ttl.h - shortens the TTL of a gutter value, and never extends it.
 *
 * Redis 7 can shorten a TTL with one command, PEXPIRE with the option LT. With older versions of
 * Redis and with memcached, the proxy first asks for the remaining TTL, and sets the new TTL only
 * if that would shorten the value's life. No script is used, so the pool's Redis user needs no
 * permission for EVAL.
 *
 * Threads:   the worker's own.
 * Ownership: `like` is the client's request. Each command that this module sends holds a reference
 *            to that request's snapshot of the configuration.
 * Errors:    if a command gets no answer, the proxy records a pending delete for the gutter value.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_TTL_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_TTL_H

#include "proxy/routes/gutter/gutter_keys.h"

/* Limit the TTL of the gutter value of `k` to `gutter_ms`, or to the shorter TTL that the client
 * has asked for. Sends nothing if the client's request itself already keeps the TTL within that
 * limit. Call it right after sending the client's request `like` to the gutter server with the
 * index `server`. */
void gutter_ttl_limit(const struct server_pool *pool, uint32_t server, const struct request *like,
		      const struct gutter_key *k);
/* Remove the gutter value of `key` from this Redis server now. */
void gutter_ttl_expire(const struct server_pool *pool, uint32_t server, const struct request *like,
		       struct slice key);

#endif

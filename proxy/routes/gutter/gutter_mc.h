/* gutter_mc.h - rewrites a memcached request for the gutter, and its reply for the client.
 *
 * Only a write of the whole value gives a gutter value a new TTL, of at most `gutter_ms`. A command
 * that would only extend the TTL becomes a read; gutter_ttl.h shortens the TTL.
 *
 * Threads:   any; the functions are pure.
 * Ownership: text is appended to the caller's buffer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_MC_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_MC_H

#include "proxy/routes/gutter/gutter_keys.h"

/* Append `head`, with its keys `keys` replaced by their gutter keys. Returns the new operation. */
const struct op_info *gutter_mc_put_request(const struct pool_spec *pool,
					    const struct op_info *info, struct slice head,
					    const struct gutter_keys *keys, struct scratch *out);
/* Append the reply for the client. `info` describes the client's request. False: `reply` needs no
 * change. */
bool gutter_mc_put_reply(const struct pool_spec *pool, const struct op_info *info,
			 const struct gutter_keys *keys, struct slice reply, struct scratch *out);

#endif

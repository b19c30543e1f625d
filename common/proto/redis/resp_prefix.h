/* resp_prefix.h - a Redis database whose keys have a prefix on the servers: requests get it,
 * replies lose it.
 *
 * Clients of such a database are read by a codec of their own, so that others pay nothing. It finds
 * the keys of a request as always, writes the request anew, and reads it once more: whoever gets
 * the command sees only keys as servers know them. Refused is what names keys in a way that the
 * proxy cannot see.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_PREFIX_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_PREFIX_H

#include "common/proto/redis/resp_commands.h"

/* codec_resp, but parse_request() puts codec_limits.prefix in front of each key. */
extern const struct codec codec_resp_prefixed;

/* Append the new name of `key` as a whole argument. */
typedef void resp_key_fn(const void *ctx, struct slice key, struct scratch *out);
/* Append the request `cmd`, which `p` has read, with new names for its keys. */
void resp_put_renamed(struct parser *p, const struct command *cmd, resp_key_fn *put_key,
		      const void *ctx, struct scratch *out);

/* As an argument: a pattern that fits each key which has the prefix and then fits `pattern`. */
void resp_put_pattern(struct scratch *out, struct slice prefix, struct slice pattern);

/* Do this command's results name its keys? `id`: enum resp_id. */
bool resp_returns_keys(uint16_t id);
/* May its results or its error messages name them? */
bool resp_tells_keys(uint16_t id);
/* Append such a reply with the first `prefix_bytes` of each key left out. `reply`: whole and legal.
 */
void resp_put_without_prefix(struct scratch *out, uint16_t id, struct slice reply,
			     size_t prefix_bytes);
/* The same for a key, which is a bulk string. */
void resp_put_short_key(struct scratch *out, struct slice key, size_t prefix_bytes);

#endif

/* cached_read.h - which reads a local cache can answer, and their forms in both protocols.
 *
 * Redis: the cache keeps a reply as it is. MGET uses the replies to GET. memcached: the cache reads
 * an item with `mg`, to learn its TTL. It makes the replies to `get` and `mg` from that item.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results point into the arguments, which the codec has validated.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_CACHE_CACHED_READ_H
#define TWINRING_PROXY_CACHE_CACHED_READ_H

#include "common/proto/codec.h"

/* What makes two reads equal. */
struct cached_read {
	const struct op_info *info; /* of the request that fetches the reply */
	struct slice key;
	struct slice arguments; /* Redis: those behind the key, as they were sent */
	uint8_t dialect;
};

/* What a server has answered to such a read. */
struct cached_reply {
	struct slice bytes;    /* Redis: all; memcached: the value with its CRLF */
	uint64_t expires_us;   /* memcached: when its TTL is 0; or UINT64_MAX */
	uint32_t client_flags; /* memcached */
	uint32_t hits;
	enum reply_kind kind;
	bool has_lease; /* memcached: the item is stale, and the reader is to renew it */
};

enum read_form { READ_UNCACHED, READ_OF_ONE_KEY, READ_OF_MANY_KEYS };

/* Fills in read_out->info and read_out->arguments. */
enum read_form cached_read_form(enum protocol protocol, const struct op_info *info,
				struct slice head, uint32_t key_count,
				struct cached_read *read_out);
/* Append the request that fetches the reply. */
void cached_read_put_fetch(enum protocol protocol, const struct cached_read *read,
			   struct scratch *out);
/* The reply to `head`, a READ_OF_ONE_KEY. It points into `reply` or in `room`. */
struct slice cached_read_answer(enum protocol protocol, const struct op_info *info,
				struct slice head, const struct cached_reply *reply,
				uint64_t now_us, struct scratch *room);
/* Append one key's part of the reply to a READ_OF_MANY_KEYS. */
void cached_read_put_value(enum protocol protocol, struct slice key,
			   const struct cached_reply *reply, struct scratch *out);

#endif

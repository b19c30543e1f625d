/* cached_read.h - decides which reads a local cache can answer, and builds their requests and
 * replies in both protocols.
 *
 * With Redis, the cache keeps a reply unchanged. The reply to MGET is built from cached replies to
 * GET.
 *
 * With memcached, the cache reads an item with `mg`, to learn the item's TTL. The cache builds the
 * replies to `get` and `mg` from that item.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results point into the arguments, which the codec has validated.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_CACHE_CACHED_READ_H
#define TWINRING_PROXY_CACHE_CACHED_READ_H

#include "common/proto/codec.h"

/* The key of a cache entry: two reads are equal if these fields are equal. */
struct cached_read {
	const struct op_info *info; /* the command that fetches the reply */
	struct slice key;
	struct slice arguments; /* Redis: the arguments after the key, as they were sent */
	uint8_t dialect;
};

/* A server's reply to a cached_read. */
struct cached_reply {
	struct slice bytes;    /* Redis: the whole reply; memcached: the value with its CRLF */
	uint64_t expires_us;   /* memcached: when the item expires; or UINT64_MAX */
	uint32_t client_flags; /* memcached: the item's flags */
	uint32_t hits;
	enum reply_kind kind;
	/* memcached: the item is stale, and our `mg` has won the item's lease, which is the right
	 * to recache it (stale_items.h). */
	bool has_lease;
};

enum read_form { READ_UNCACHED, READ_OF_ONE_KEY, READ_OF_MANY_KEYS };

/* Tells whether the request `head` can be cached, and whether it has one key or many. Fills in
 * read_out->info and read_out->arguments. */
enum read_form cached_read_form(enum protocol protocol, const struct op_info *info,
				struct slice head, uint32_t key_count,
				struct cached_read *read_out);
/* Append the request that fetches the reply. */
void cached_read_put_fetch(enum protocol protocol, const struct cached_read *read,
			   struct scratch *out);
/* Build the client's reply to the request `head`, which is a READ_OF_ONE_KEY. The result points
 * into `reply` or into the buffer `room`. */
struct slice cached_read_answer(enum protocol protocol, const struct op_info *info,
				struct slice head, const struct cached_reply *reply,
				uint64_t now_us, struct scratch *room);
/* Append one key's part of the reply to a READ_OF_MANY_KEYS. */
void cached_read_put_value(enum protocol protocol, struct slice key,
			   const struct cached_reply *reply, struct scratch *out);

#endif

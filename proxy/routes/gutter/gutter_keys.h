/* gutter_keys.h - the keys of a request, and what it does to each.
 *
 * Threads:   any; the functions are pure.
 * Ownership: keys point into the request's bytes, or into the struct. gutter_keys_fini() frees it.
 * Errors:    a request that cannot be parsed has no keys, and does not go to the gutter.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_KEYS_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_KEYS_H

#include "proxy/core/request.h"

/* How the gutter classifies a command. An unsupported command counts as no change, because a
 * pending delete would destroy a whole list. So does a new TTL, because a pending delete would
 * destroy a session or a lease. */
enum key_change { CHANGE_NONE, CHANGE_WRITE, CHANGE_DELETE };

struct gutter_key {
	struct slice key;
	enum key_change change;
	bool replaces; /* a write that does not depend on what the key holds */
	/* A write that the gutter does not support, such as the release of a lock. */
	bool invalidates_value;
	uint64_t ttl_ms; /* for a command that only sets a TTL; else 0 */
};

struct gutter_keys {
	struct gutter_key *at;
	uint32_t count;
	bool is_taken; /* the gutter supports all commands of the request */
	struct scratch list, decoded;
};

/* `head` is the head of a request with this `info`; for Redis, the whole request. */
void gutter_keys_read(struct gutter_keys *keys, const struct request *req,
		      const struct op_info *info, struct slice head);
void gutter_keys_fini(struct gutter_keys *keys);

/* Convert a memcached exptime to a TTL. 0: it has already expired. */
uint64_t gutter_mc_ttl_ms(struct slice exptime);
/* The TTL of a Redis command that only sets a TTL. 0: it has expired, or this is another
 * command. */
uint64_t gutter_redis_ttl_ms(const struct command *cmd);

#endif

/* gutter_keys.h - lists the keys of a request, and what the request does to each. The gutter uses
 * this to decide whether it can serve the request, and which keys need a pending delete.
 *
 * Threads:   any; the functions are pure.
 * Ownership: keys point into the request's bytes, or into the struct. gutter_keys_fini() frees it.
 * Errors:    a request that cannot be parsed has no keys, and does not go to the gutter.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_KEYS_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_KEYS_H

#include "proxy/core/request.h"

/* What a command does to a key. If the key's server misses a command with CHANGE_WRITE or
 * CHANGE_DELETE, the key gets a pending delete.
 *
 * Two kinds of write count as CHANGE_NONE, because a delete would do more harm than the missed
 * write. One is a command that the gutter does not support: a missed LPUSH must not delete the
 * whole list. The other is a command that only sets a future expiry: a missed EXPIRE must not
 * delete a session or a lock. */
enum key_change { CHANGE_NONE, CHANGE_WRITE, CHANGE_DELETE };

struct gutter_key {
	struct slice key;
	enum key_change change;
	bool replaces;	 /* the command overwrites the whole value unconditionally, as SET does */
	bool takes_lock; /* it succeeds because the key is absent, as `add` and SET NX do */
	/* True for a write that the gutter does not support, such as a script that releases a lock.
	 * Such a write makes the key's gutter value stale. */
	bool invalidates_value;
	uint64_t ttl_ms; /* the new TTL, for a command that sets only the TTL; else 0 */
};

struct gutter_keys {
	struct gutter_key *at; /* an array of `count` keys */
	uint32_t count;
	bool is_taken; /* the gutter supports all commands of the request */
	/* `list` is the memory of `at`. `decoded` holds a memcached key that was sent in base64. */
	struct scratch list, decoded;
};

/* The longest TTL of a gutter value. If the proxy ejects the server after `gutter_ms`, the first
 * values must last until then, or a session would be lost once more. The proxy checks once a
 * second, and memcached expires an item up to a second early. */
static inline uint32_t gutter_value_ms(const struct pool_spec *spec)
{
	return spec->gutter_ms + (spec->auto_eject_hosts ? 3000 : 0);
}

/* `head` is the command line of a memcached request, or a whole Redis request. `info` describes its
 * command. */
void gutter_keys_read(struct gutter_keys *keys, const struct request *req,
		      const struct op_info *info, struct slice head);
void gutter_keys_fini(struct gutter_keys *keys);

/* Convert a memcached exptime to a TTL. Returns 0 if the time is in the past, and UINT64_MAX if the
 * key does not expire. */
uint64_t gutter_mc_ttl_ms(struct slice exptime);
/* The TTL that a command such as EXPIRE or GETEX sets. Returns 0 if the time is in the past, or if
 * the command is not of that kind. Returns UINT64_MAX for no expiry. */
uint64_t gutter_redis_ttl_ms(const struct command *cmd);

#endif

/* gutter_keys.h - lists the keys of a request, and what the request does to each. gutter_gate.h
 * defines the terms.
 *
 * Threads:   any; the functions are pure.
 * Ownership: keys point into the request's bytes, or into the struct. gutter_keys_fini() frees it.
 * Errors:    a request that cannot be parsed has no keys, and does not go to the gutter.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_KEYS_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_KEYS_H

#include "proxy/core/request.h"

/* What a command does to a key. Any value but CHANGE_NONE causes a pending delete if the server
 * misses the command. A command that the gutter does not support counts as CHANGE_NONE, because the
 * delete would destroy a whole list, for example. Setting a future expiry also counts as
 * CHANGE_NONE, because the delete would destroy a session or a lock. */
enum key_change { CHANGE_NONE, CHANGE_WRITE, CHANGE_DELETE };

struct gutter_key {
	struct slice key;
	enum key_change change;
	bool replaces; /* a write that does not depend on what the key holds */
	/* A write that the gutter does not support, such as a script that releases a lock. It makes
	 * the key's gutter value stale. */
	bool invalidates_value;
	uint64_t ttl_ms; /* for a command that only sets a TTL; else 0 */
};

struct gutter_keys {
	struct gutter_key *at;
	uint32_t count;
	bool is_taken; /* the gutter supports all commands of the request */
	struct scratch list, decoded;
};

/* `head` is the command line of a memcached request, or a whole Redis request. `info` describes its
 * command. */
void gutter_keys_read(struct gutter_keys *keys, const struct request *req,
		      const struct op_info *info, struct slice head);
void gutter_keys_fini(struct gutter_keys *keys);

/* Convert a memcached exptime to a TTL. Returns 0 if the time is in the past. */
uint64_t gutter_mc_ttl_ms(struct slice exptime);
/* The TTL that a command such as EXPIRE or GETEX sets. Returns 0 if the time is in the past, and
 * for all other commands. */
uint64_t gutter_redis_ttl_ms(const struct command *cmd);

#endif

/* leaves.h - iterates over the servers of one pool, for commands that ask them one after the other.
 * A leaf is the route of one server.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_LEAVES_H
#define TWINRING_PROXY_REDIS_LEAVES_H

#include "proxy/session/client_state.h"

/* For route_ops.each with scan_leaf(): counts the servers, and finds number `at`. */
struct scan_leaves {
	const struct route *wanted;
	uint64_t digest;
	uint32_t at, count;
	const struct snapshot_view *view;
};

void scan_leaf(const struct route *leaf, void *ctx);

/* The server `leaf` has listed `key` for `req`. Returns true if that is the leftover of a key that
 * has moved away, which the coordinator will delete. */
bool leaf_has_old_copy(const struct route *leaf, const struct request *req, struct slice key);

/* True if the server is up, and can have keys. */
bool leaf_is_up(const struct route *leaf, const struct snapshot_view *view);

/* True if requests wait for this server's next primary, because no other server could answer
 * them. */
bool leaf_makes_wait(const struct route *leaf, const struct snapshot_view *view);

/* Returns the first server from index *next on for which leaf_is_up() or leaf_makes_wait() is true,
 * or NULL. Advances *next. */
const struct route *leaf_next_up(const struct route *entry, const struct snapshot_view *view,
				 uint32_t *next);

/* The route for a command that asks the servers of a pool in turn, such as KEYS or INFO. A route
 * tree may name a pool for such a command. Otherwise, and for all other commands, this is
 * `entry`. */
const struct route *leaves_entry(const struct route *entry, const struct op_info *info);

/* Some commands cover all keys of one pool, or need a dedicated server. If the listener's route has
 * several pools, this answers such a command with an error. Returns false otherwise. */
bool client_refuses_behind_route(struct client_conn *c, const struct route *entry,
				 const struct command *cmd);

#endif

/* leaves.h - iterates over the servers of one pool, for commands that ask them one after the other.
 *
 * Routes form a tree. `entry` is the route at which a client's requests enter, and a leaf is the
 * route to one server. A view is the worker's current version of the configuration.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_LEAVES_H
#define TWINRING_PROXY_REDIS_LEAVES_H

#include "proxy/session/client_state.h"

/* The context for scan_leaf(), which is a callback for route_ops.each. scan_leaf() counts the
 * servers in `count`, and sets `wanted` to the server with the index `at`. */
struct scan_leaves {
	const struct route *wanted;
	uint64_t digest;
	uint32_t at, count;
	const struct snapshot_view *view;
};

void scan_leaf(const struct route *leaf, void *ctx);

/* The server `leaf` has listed `key` in its reply to `req`. Returns true if the server has only a
 * stale copy: the key has moved to another server, and the coordinator will delete it from
 * `leaf`. */
bool leaf_has_stale_copy(const struct route *leaf, const struct request *req, struct slice key);

/* True if the server is up and can have keys. A Cluster node without slots is left out, except
 * during a rebalance (all_leaf_is_keyless()). */
bool leaf_is_up(const struct route *leaf, const struct snapshot_view *view);

/* True if the pool has only this server (`distribution: single`), and the server has replicas that
 * can take over. During a failover, requests then wait for the new primary, because no other server
 * could answer them. */
bool leaf_makes_wait(const struct route *leaf, const struct snapshot_view *view);

/* Searches from index *next on for a server for which leaf_is_up() or leaf_makes_wait() is true.
 * Returns that server, or NULL. Advances *next. */
const struct route *leaf_next_up(const struct route *entry, const struct snapshot_view *view,
				 uint32_t *next);

/* Returns the route to use for a command. That is normally `entry`. The exception is a command that
 * asks all servers of one pool, such as KEYS or INFO. If the routes below `entry` choose a pool for
 * such a command, the result is the route to the chosen pool. */
const struct route *leaves_entry(const struct route *entry, const struct op_info *info);

/* Some commands, such as KEYS, WATCH and BLPOP, work only if the listener leads directly to a pool.
 * If the listener leads to a route tree instead, this function answers such a command with an
 * error, and returns true. */
bool client_refuses_behind_route(struct client_conn *c, const struct route *entry,
				 const struct command *cmd);

#endif

/* legs.h - splits a multi-key request among its *legs*: the different paths that its keys take
 * through a route tree. A handle is an inner node of that tree, for example one that fails over.
 * Handles, pools, servers and legs are all a `struct route`: something to which a request can be
 * sent. A request that is sent to a leg follows that leg's path.
 *
 * With Redis, the tree normally groups the keys by the pool or handle that they go to, not by
 * server. Each pool gets its keys as one command, and divides them among its servers. The tree
 * leaves this division to the pool, because the request may be a transaction, or the pool's keys
 * may be moving. There is one exception: if the request is a read, and the pool's keys are not
 * moving, the tree splits the request by server.
 *
 * In a Redis Cluster, all keys of one primary share a leg. With a separate leg for each slot, a
 * request could need more legs than are allowed.
 *
 * Threads:   the worker's own.
 * Ownership: the worker owns the legs. They are valid while one request is being split.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_LEGS_H
#define TWINRING_PROXY_ROUTES_LEGS_H

#include "proxy/routes/handle.h"

/* Call it once for each request, before legs_find(). It normally discards the legs of the previous
 * request. But if the new request is part of a larger request that is still being split, the legs
 * are kept. */
void legs_begin(struct core *core);
/* Returns the *target* of ask->key: the place to which the request for that key must be sent. The
 * target is a server, a leg, or a handle that decides by itself what to do with the request. Keys
 * with the same target can be sent together. `is_in_leg` is true if a handle above `r` wants the
 * keys grouped by server. */
const struct route *legs_find(const struct route *r, const struct ask *ask, bool is_in_leg);

/* The functions below are the steps of legs_find(). leg_search.c uses them too. */

/* Returns the leg to a whole Redis pool. All keys that take this leg reach the pool as one
 * command. */
const struct route *legs_of_pool(struct core *core, const struct route *pool);
/* Returns the leg whose path is: the handle `t`, then its child number `child`, then the route `to`
 * below that child. Returns `t` itself if no such leg can be made. */
const struct route *legs_through(struct core *core, const struct tree_route *t, uint32_t child,
				 const struct route *to);
/* True if a request with this command should be split into legs at the handle `t`. If false, the
 * handle gets all its keys in one request. */
bool legs_are_wanted(const struct tree_route *t, const struct op_info *info);
/* True if `found`, a result of legs_find(), leads to a single server that is not marked down. */
bool legs_lead_to_living(const struct route *found, const struct snapshot_view *view);

static inline bool legs_is_split_read(const struct op_info *info)
{
	return info->route == OP_SPLIT && info->access == OP_READ;
}

/* Send a multi-key Redis request through a tree. This is route_ops.send_keys for a handle. */
bool legs_send_redis_keys(const struct route *r, struct request *req, const struct command *cmd);

#endif

/* legs.h - splits a multi-key request among its *legs*: the different paths that its keys take
 * through a route tree. A handle is a node of that tree.
 *
 * With Redis, a pool's own route must divide such a request among its servers, because the request
 * may be a transaction, or keys may be moving. So the tree splits the request only by the handle or
 * pool that each key enters, and each pool gets its part as one command. The exception is a read in
 * a pool whose keys are not moving, which is split by server at once. In a Cluster a leg has all
 * keys of one primary, because a request may have more slots than there can be legs.
 *
 * Threads:   the worker's own.
 * Ownership: the worker owns the legs. They are valid while one request is being split.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_LEGS_H
#define TWINRING_PROXY_ROUTES_LEGS_H

#include "proxy/routes/handle.h"

/* Call before the legs of a request are looked for. */
void legs_begin(struct core *core);
/* Returns a route that the key can share with other keys: a server, a leg, or a handle that has to
 * see the key. `is_in_leg` is true if a handle above `r` wants the keys grouped by server. */
const struct route *legs_find(const struct route *r, const struct ask *ask, bool is_in_leg);

/* The steps of legs_find(), for leg_search.h. */

/* The leg by which a Redis pool gets its part of a request as a whole command. */
const struct route *legs_of_pool(struct core *core, const struct route *pool);
/* The leg that leads through this child of `t` to `to`, a route below that child. If there can be
 * no such leg, returns `t` itself. */
const struct route *legs_through(struct core *core, const struct tree_route *t, uint32_t child,
				 const struct route *to);
/* True if the handle wants such a request split into legs. Otherwise it takes all its keys in one
 * request. */
bool legs_are_wanted(const struct tree_route *t, const struct op_info *info);
/* True if this result of legs_find() leads to a single server that is not marked down. */
bool legs_lead_to_living(const struct route *found, const struct snapshot_view *view);

static inline bool legs_is_split_read(const struct op_info *info)
{
	return info->route == OP_SPLIT && info->access == OP_READ;
}

/* route_ops.send_keys of a handle in a Redis tree. */
bool legs_send_redis_keys(const struct route *r, struct request *req, const struct command *cmd);

#endif

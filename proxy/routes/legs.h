/* legs.h - splits a request with several keys among the paths (legs) through a route tree.
 *
 * Above Redis a pool's own route knows best how its servers share such a request: it may be a
 * transaction, or keys may be moving. So these requests are only split by the handle or pool that
 * their keys enter, and each pool gets its part as a whole command. A read of a pool whose keys do
 * not move is split by server at once. In a Cluster a leg has all keys of one primary, because a
 * request may have more slots than there are legs.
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
/* Where the key goes with others: a server, or a leg. Or else a handle that has to see it.
 * `is_in_leg`: a handle above `r` sees the keys server by server. */
const struct route *legs_find(const struct route *r, const struct ask *ask, bool is_in_leg);

/* The steps of legs_find(), for leg_search.h. */

/* The leg by which a Redis pool gets its part of a request as a whole command. */
const struct route *legs_of_pool(struct core *core, const struct route *pool);
/* The leg through this child of `t` to `to`, which was found behind the child; else `t` itself. */
const struct route *legs_through(struct core *core, const struct tree_route *t, uint32_t child,
				 const struct route *to);
/* Does the handle want such a request in parts? If not, it takes all its keys in one request. */
bool legs_are_wanted(const struct tree_route *t, const struct op_info *info);
/* True if this result of legs_find() leads to a single server that is not marked down. */
bool legs_lead_to_living(const struct route *found, const struct snapshot_view *view);

static inline bool legs_is_split_read(const struct op_info *info)
{
	return info->route == OP_SPLIT && info->access == OP_READ;
}

/* route_ops.send_keys of a handle above Redis. */
bool legs_send_redis_keys(const struct route *r, struct request *req, const struct command *cmd);

#endif

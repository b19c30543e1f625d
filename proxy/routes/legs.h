/* legs.h - splits a request with several keys among the ways through a tree.
 *
 * Above Redis a pool's own route knows best how its servers share such a request: it may be a
 * transaction, or keys may be moving. So these requests are only split by the handle or pool that
 * their keys enter, and each pool gets its part as a whole command.
 *
 * Threads:   the worker's own.
 * Ownership: the worker owns the legs. They are good while one request is being split.
 * Errors:    requests are answered with them.
 */
#ifndef TWINRING_PROXY_ROUTES_LEGS_H
#define TWINRING_PROXY_ROUTES_LEGS_H

#include "proxy/routes/handle.h"

/* route_ops.locate_keys of a handle. */
void legs_locate_keys(const struct route *r, const struct command *cmd,
		      const struct snapshot_view *view, const struct route **out);
/* route_ops.send_keys of a handle above Redis. */
bool legs_send_redis_keys(const struct route *r, struct request *req, const struct command *cmd);

#endif

/* gutter_hooks.h - the callbacks through which the code in proxy/server reaches the gutter, which
 * is a higher layer.
 *
 * While a server is unavailable, the pool's other servers act as a fallback cache for its keys, the
 * *gutter*. The unavailable server misses the writes to those keys, so its values become stale. The
 * proxy removes each stale value later, with a *pending delete*. routes/gutter/gutter_gate.h has
 * the details.
 *
 * The hooks are called only for servers with a list of pending deletes (pool_server.notes). They
 * are not called for a connection's own requests, such as probes, which have no `view`. While a
 * hook runs, the `head` and `body` of its request are valid.
 *
 * Threads:   the worker's own.
 * Ownership: core.routes.gutter points to a constant table.
 * Errors:    none. No hook answers a request.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_GUTTER_HOOKS_H
#define TWINRING_PROXY_SERVER_BASE_GUTTER_HOOKS_H

#include "proxy/core/request.h"

struct gutter_hooks {
	/* Called before `req` is sent to a server that is unavailable or that has pending deletes.
	 * If it returns true, the caller must fail `req` instead of sending it. */
	bool (*keeps_away)(struct dest *d, const struct request *req);
	/* True if this request in flight should stop waiting for an unavailable server, because the
	 * gutter or the request's route can serve it elsewhere. */
	bool (*ends_early)(const struct dest *d, const struct request *req);
	/* Called when `req` has failed, and is in no connection's queue. Records pending deletes
	 * for the keys that `req` writes. Returns true if the gutter has taken the request, which
	 * is then answered later. */
	bool (*on_failure)(struct dest *d, struct request *req, enum err e);
	/* Records pending deletes for the writes of a failed request, but does not take the
	 * request. If the server has refused the request, `e` is ERR_NONE and `error` is the
	 * server's reply. `server` is NULL if the request failed before a server was chosen. */
	void (*on_missed)(const struct server_pool *pool, const struct pool_server *server,
			  const struct request *req, enum err e, struct slice error);
	/* Called when `d` has answered a write that had timed out, and not with an error. */
	void (*on_late_reply)(const struct dest *d, const struct request *req, struct slice reply);
	/* Records pending deletes for the writes of a request that a route sends to another pool,
	 * because its server in this pool is down. */
	void (*on_passed_over)(const struct server_pool *pool, const struct request *req);
};

/* For routes: record pending deletes for `req`, which has failed before it reached a server of the
 * pool. Pass the request's original bytes as `head`, because req->head may no longer be valid. */
static inline void gutter_on_missed(const struct server_pool *pool, const struct request *req,
				    struct slice head, enum err e)
{
	if (!pool->gutter) return;
	struct request whole = *req;
	whole.head = head;
	req->view->core->routes.gutter->on_missed(pool, NULL, &whole, e, SLICE(""));
}

/* Like gutter_on_missed(), for a request that a route sends to another pool instead. */
static inline void gutter_on_passed_over(const struct server_pool *pool, const struct request *req,
					 struct slice head)
{
	if (!pool->gutter) return;
	struct request whole = *req;
	whole.head = head;
	req->view->core->routes.gutter->on_passed_over(pool, &whole);
}

/* Like gutter_on_missed(), for a request whose `head` is still valid. Also fails the request with
 * `e`, at the end of the loop iteration. */
static inline void gutter_fail_later(const struct server_pool *pool, struct request *req,
				     enum err e, const char *server)
{
	gutter_on_missed(pool, req, req->head, e);
	request_fail_later(req->view->core, req, e, server);
}

#endif

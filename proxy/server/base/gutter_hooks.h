/* gutter_hooks.h - the callbacks through which destinations and connections reach the gutter, which
 * is a higher layer. routes/gutter/gutter_gate.h explains the gutter and its pending deletes.
 *
 * The hooks are called only for servers with a list of pending deletes (pool_server.notes), and for
 * requests whose `view` is set. The request's `head` and `body` are valid during the call.
 *
 * Threads:   the worker's own.
 * Ownership: core.routes.gutter points to a constant table.
 * Errors:    none. No hook answers a request.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_GUTTER_HOOKS_H
#define TWINRING_PROXY_SERVER_BASE_GUTTER_HOOKS_H

#include "proxy/core/request.h"

struct gutter_hooks {
	/* Called if the server is unavailable, or has pending deletes. Returns true if `req` must
	 * not be sent to the server, and must fail there. */
	bool (*keeps_away)(struct dest *d, const struct request *req);
	/* True if this request in flight should stop waiting for an unavailable server, because the
	 * gutter or its route has an alternative. */
	bool (*ends_early)(const struct dest *d, const struct request *req);
	/* `req` has failed, and is in no queue. Records pending deletes for its writes. Returns
	 * true if the gutter has taken the request, which is then answered later. */
	bool (*on_failure)(struct dest *d, struct request *req, enum err e);
	/* Only records pending deletes for the request's writes. `e` is ERR_NONE if the server
	 * itself has replied with `error`. `server` is NULL if the request failed before a server
	 * was chosen. */
	void (*on_missed)(const struct server_pool *pool, const struct pool_server *server,
			  const struct request *req, enum err e, struct slice error);
};

/* For routes: record pending deletes for `req`, which has failed before it reached a server of the
 * pool. `head` is the head that `req` had. */
static inline void gutter_on_missed(const struct server_pool *pool, const struct request *req,
				    struct slice head, enum err e)
{
	if (!pool->gutter) return;
	struct request whole = *req;
	whole.head = head;
	req->view->core->routes.gutter->on_missed(pool, NULL, &whole, e, SLICE(""));
}

/* Like gutter_on_missed(), for a request that still has its bytes. Also fails the request with `e`,
 * at the end of the loop iteration. */
static inline void gutter_fail_later(const struct server_pool *pool, struct request *req,
				     enum err e, const char *server)
{
	gutter_on_missed(pool, req, req->head, e);
	request_fail_later(req->view->core, req, e, server);
}

#endif

/* gutter_hooks.h - what destinations and connections ask the gutter, which lies above them.
 *
 * The hooks are called only for servers with a list of pending deletes (`notes`), and for requests
 * with a view. The request's `head` and `body` are valid during the call.
 *
 * Threads:   the worker's own.
 * Ownership: core.routes.gutter points to a constant table.
 * Errors:    none. No hook answers a request.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_GUTTER_HOOKS_H
#define TWINRING_PROXY_SERVER_BASE_GUTTER_HOOKS_H

#include "proxy/core/request.h"

struct gutter_hooks {
	/* The server is unavailable, or has pending deletes. True: `req` must fail, and not be sent
	 * to it. */
	bool (*keeps_away)(struct dest *d, const struct request *req);
	/* True if this request in flight has a better option than to wait for an unavailable
	 * server. */
	bool (*ends_early)(const struct dest *d, const struct request *req);
	/* `req` has failed, and is in no queue. Its writes get pending deletes. True: the gutter
	 * has taken it, and it is answered later. */
	bool (*on_failure)(struct dest *d, struct request *req, enum err e);
	/* Only record pending deletes for the request's writes. With ERR_NONE the server has
	 * answered with `error`. `server` is NULL if the request has failed above the servers of
	 * the pool. */
	void (*on_missed)(const struct server_pool *pool, const struct pool_server *server,
			  const struct request *req, enum err e, struct slice error);
};

/* For routes: `req`, which had this head, has failed in the pool above its servers. */
static inline void gutter_on_missed(const struct server_pool *pool, const struct request *req,
				    struct slice head, enum err e)
{
	if (!pool->gutter) return;
	struct request whole = *req;
	whole.head = head;
	req->view->core->routes.gutter->on_missed(pool, NULL, &whole, e, SLICE(""));
}

/* Like gutter_on_missed(), for a request that has its bytes. It is answered with the error
 * later. */
static inline void gutter_fail_later(const struct server_pool *pool, struct request *req,
				     enum err e, const char *server)
{
	gutter_on_missed(pool, req, req->head, e);
	request_fail_later(req->view->core, req, e, server);
}

#endif

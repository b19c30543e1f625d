/* wait_request.h - sends requests on behalf of clients that wait in a blocking command. Most are
 * pops: nonblocking forms such as LPOP.
 *
 * The requests use the pool's route and the shared connections, like a client's own requests. So
 * they reach a key even if it moves to another server, and their writes are confirmed by replicas.
 *
 * Threads:   the worker's own.
 * Ownership: the callback in the frame `bottom` gets the answer, and must call wait_request_drop().
 *            A worker does not exit before that call.
 * Errors:    arrive as answers. If an earlier pop of the same key has timed out and is still
 *            unanswered, a new pop fails without being sent (owed_pops.h).
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAIT_REQUEST_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAIT_REQUEST_H

#include "proxy/redis/blocking/wait_command.h"
#include "proxy/session/worker_state.h"

/* The client on whose behalf a request is sent. */
struct wait_sender {
	struct worker *worker;
	uint16_t listener;
	uint8_t resp;
	uint32_t lane;
	uint16_t database; /* the number of the Redis database */
};

/* Sends `q` to the pool of the client's listener. `bottom` gets the answer later. Returns false,
 * and sends nothing, if the listener no longer leads to a Redis pool. */
bool wait_request_send(const struct wait_sender *by, const struct wait_question *q,
		       struct frame bottom);
/* Like wait_request_send(), to the pool whose route is `entry`. Returns false if `entry` is
 * NULL. */
bool wait_request_send_to(const struct wait_sender *by, const struct route *entry,
			  const struct wait_question *q, struct frame bottom);
void wait_request_drop(struct worker *w, struct request *req);

/* Checks whether a server may have run `req`, although its answer `a` is a failure. If so, returns
 * the request that was sent to that server. That is `req` itself or, while keys move between
 * servers, a copy of `req`. Otherwise returns NULL.
 *
 * Before it sends `req`, the proxy may have to move the key to its new server. If that move fails,
 * the result is NULL, because `req` itself was never sent. */
struct request *wait_request_in_doubt(const struct request *req, const struct answer *a);
/* True if the reply to `sent` may still come: the request has timed out, but its connection is
 * open. `sent` is a result of wait_request_in_doubt(), and may be NULL. */
bool wait_request_may_come_late(const struct request *sent);
/* Keep waiting for the reply to `sent`, which has timed out. `frame` gets that reply, or an error
 * when the connection closes, and must call wait_request_drop(). The caller must not use `req`
 * afterwards. */
void wait_request_await_late(struct worker *w, struct request *req, struct request *sent,
			     struct frame frame);

/* Returns the server that has given the answer, or NULL. The pointer is valid as long as req->view
 * is. */
struct dest *wait_request_server(const struct request *req, const struct answer *a);

/* Add one to the pool's metric `m`. */
void wait_count(const struct worker *w, const struct server_pool *pool, enum pool_metric m);

#endif

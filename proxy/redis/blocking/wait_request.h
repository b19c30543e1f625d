/* wait_request.h - requests that the proxy sends on behalf of waiting clients.
 *
 * They take the pool's route and the shared connections like a client's own requests, so they
 * follow keys that move, and replicas confirm them.
 *
 * Threads:   the worker's own.
 * Ownership: the request's bottom frame gets the answer, and calls wait_request_drop(). A worker
 *            that is told to stop waits for that.
 * Errors:    are answers. A pop for a key in owed_pops.h fails without being sent.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAIT_REQUEST_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAIT_REQUEST_H

#include "proxy/redis/blocking/wait_command.h"
#include "proxy/session/worker_state.h"

/* On whose behalf servers are asked. */
struct wait_sender {
	struct worker *worker;
	uint16_t listener;
	uint8_t resp;
	uint32_t lane;
	uint16_t database; /* lane_choice.database */
};

/* The answer comes later. False: the listener no longer leads to a Redis pool; nothing is sent. */
bool wait_request_send(const struct wait_sender *by, const struct wait_question *q,
		       struct frame bottom);
/* The same for the pool whose root is `entry`. Accepts NULL. */
bool wait_request_send_to(const struct wait_sender *by, const struct route *entry,
			  const struct wait_question *q, struct frame bottom);
void wait_request_drop(struct worker *w, struct request *req);

/* The request for the server, if the server may have run it without an answer; else NULL. While
 * keys move it is a flow's copy of `req`. A failure to move the key leaves no unknown outcome. */
struct request *wait_request_in_doubt(const struct request *req, const struct answer *a);
/* True if this request, whose outcome is unknown, has timed out while its connection is still open.
 * Accepts NULL. */
bool wait_request_may_come_late(const struct request *doubt);
/* `frame` gets the reply to `doubt`, or an error when its connection closes, and calls
 * wait_request_drop(). Ends the caller's hold on `req`. */
void wait_request_await_late(struct worker *w, struct request *req, struct request *doubt,
			     struct frame frame);

/* The server that has given the answer, or NULL. It lives as long as the request's view. */
struct dest *wait_request_server(const struct request *req, const struct answer *a);

/* Add one to a counter of the pool. */
void wait_count(const struct worker *w, const struct server_pool *pool, enum pool_metric m);

#endif

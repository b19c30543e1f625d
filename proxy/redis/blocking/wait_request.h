/* wait_request.h - requests that the proxy sends on behalf of waiting clients.
 *
 * They use the pool's route and the shared connections, like a client's own requests. So they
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

/* The client on whose behalf a request is sent. */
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

/* If a server may have run the request without answering, returns the request that this server got;
 * else NULL. While keys move, that is a copy of `req`. A failure to move the key does not count,
 * because the pop was then never sent. */
struct request *wait_request_in_doubt(const struct request *req, const struct answer *a);
/* True if this request, whose outcome is unknown, has timed out while its connection is still open.
 * Accepts NULL. */
bool wait_request_may_come_late(const struct request *doubt);
/* Keep waiting for the reply to `doubt`, which has timed out. `frame` gets that reply, or an error
 * when the connection closes, and must call wait_request_drop(). The caller must not use `req`
 * afterwards. */
void wait_request_await_late(struct worker *w, struct request *req, struct request *doubt,
			     struct frame frame);

/* The server that has given the answer, or NULL. It lives as long as the request's view. */
struct dest *wait_request_server(const struct request *req, const struct answer *a);

/* Add one to a counter of the pool. */
void wait_count(const struct worker *w, const struct server_pool *pool, enum pool_metric m);

#endif

/* conn_queue.h - the queue of a server connection: its unanswered requests, oldest first.
 *
 * Threads:   a worker's own.
 * Ownership: the queue holds each request until its reply comes, or the connection closes.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_QUEUE_H
#define TWINRING_PROXY_SERVER_CONN_CONN_QUEUE_H

#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/conn/conn_activity.h"

void conn_set_state(struct conn *c, enum conn_state state);
/* Append `req` to the queue, and its bytes to the output, without the extra steps of
 * conn_inspect.h. */
void conn_queue_plain(struct conn *c, struct request *req);
/* Like conn_queue_plain(). If `keeps` is true, req->sent keeps the bytes of req->head until the
 * reply comes. */
void conn_queue_as_it_is(struct conn *c, struct request *req, bool keeps);
/* A cas token must be valid only on the memcached process that issued it. So the proxy gives
 * clients each token XORed with conn.tag, a number that identifies that process. This function XORs
 * conn.tag into the tokens of all queued requests, before they are sent. If this memcached has
 * issued a token, the second XOR restores the token's original value. A token from any other
 * process gets a wrong value, so its `cas` fails. Calling the function a second time restores the
 * clients' tokens, as is needed when the requests move to another connection. */
void conn_tag_queue(struct conn *c);
/* Call it when the output cannot be sent for now. The output refers to the buffers that hold the
 * requests, so a few unsent bytes may keep a large buffer in use. This function copies such bytes,
 * so that the large buffers can be freed. */
void conn_settle(struct conn *c);
/* True if the connection has sent writes that are not answered yet. */
bool conn_has_writes(const struct conn *c);
/* Lower all deadlines in the queue to at most `deadline_us`. The deadlines stay sorted, as the
 * timeout check requires. */
void conn_shorten(struct conn *c, uint64_t deadline_us);

/* True if a client still waits for the reply. */
static inline bool conn_is_awaited(const struct request *req)
{
	return (req->flags & (REQ_AWAITED | REQ_EXPIRED)) == REQ_AWAITED;
}

/* Call it when the queued requests may be about to fail. If the server can fail over to a replica,
 * retry queues take charge of the requests, so that they can be sent again. */
static inline void conn_on_trouble(struct conn *c)
{
	if (dest_can_fail_over(c->dest)) c->core->retry.hooks->on_trouble(c);
}

#endif

/* conn_queue.h - the requests of a connection, from the oldest unanswered one to the newest.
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
/* Append to the queue and to the output, bypassing conn_inspect.h. */
void conn_queue_plain(struct conn *c, struct request *req);
/* Like conn_queue_plain(). If `keeps` is true, the request keeps its head in `sent`. */
void conn_queue_as_it_is(struct conn *c, struct request *req, bool keeps);
/* XOR the tag of the server process into the cas tokens of all waiting requests. A second call
 * restores them. */
void conn_tag_queue(struct conn *c);
/* Call it when the queue has to wait. Copies out the data that would otherwise keep large buffers
 * alive. */
void conn_settle(struct conn *c);
/* True if the connection has sent writes that are not answered yet. */
bool conn_has_writes(const struct conn *c);
/* Lower all deadlines in the queue to at most `deadline_us`. This keeps the rule that a request's
 * deadline is not earlier than that of the request before it. */
void conn_shorten(struct conn *c, uint64_t deadline_us);

/* True if a client still waits for the reply. */
static inline bool conn_is_awaited(const struct request *req)
{
	return (req->flags & (REQ_AWAITED | REQ_EXPIRED)) == REQ_AWAITED;
}

/* The requests in the queue may be about to fail, so let a retry queue take them over. */
static inline void conn_on_trouble(struct conn *c)
{
	if (dest_can_fail_over(c->dest)) c->core->retry.hooks->on_trouble(c);
}

#endif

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
/* Like conn_queue_plain(). `keeps`: the request gets its head in `sent`. */
void conn_queue_as_it_is(struct conn *c, struct request *req, bool keeps);
/* XOR the tag of the server process into the cas tokens of all waiting requests. A second call
 * restores them. */
void conn_tag_queue(struct conn *c);
/* The queue has to wait: copy what would keep large buffers. */
void conn_settle(struct conn *c);
/* Has it sent writes that are not answered? */
bool conn_has_writes(const struct conn *c);
/* Let nothing in the queue wait beyond `deadline_us`: a deadline must not be earlier than that of
 * the request before. */
void conn_shorten(struct conn *c, uint64_t deadline_us);

/* True if a client still waits for the reply. */
static inline bool conn_is_awaited(const struct request *req)
{
	return (req->flags & (REQ_AWAITED | REQ_EXPIRED)) == REQ_AWAITED;
}

/* Requests in the queue may fail now. A retry queue may take them over. */
static inline void conn_on_trouble(struct conn *c)
{
	if (dest_can_fail_over(c->dest)) c->core->retry.hooks->on_trouble(c);
}

#endif

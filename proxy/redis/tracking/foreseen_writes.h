/* foreseen_writes.h - supports CLIENT TRACKING NOLOOP for writes whose result depends on the
 * previous value, such as INCR, HSET and LPUSH.
 *
 * With NOLOOP, a client wants no invalidation for its own writes. But a report, the invalidation
 * that a server sends to the proxy, does not say who has written. So before a write such as INCR, a
 * script on the server predicts the key's next state and the write's reply. The client's
 * invalidation is left out only if both predictions come true. This module checks the reply, and
 * own_writes.h checks the state.
 *
 * Checking only the state would not be enough. For example, a counter is 5, so the client's INCR is
 * predicted to make it 6. Another client increments the counter first, so the INCR returns 7. Then
 * the other client decrements the counter. The counter ends at 6 as predicted, but the first client
 * may have cached the 7, and needs an invalidation.
 *
 * The script is sent on the link, the connection on which the key's reports arrive. So the reports
 * of earlier changes arrive before the prediction, and cannot be mistaken for the report of this
 * write.
 *
 * The prediction delays the write by one round trip. So the proxy asks for a prediction only if the
 * client has no request in flight. A pipeline is therefore delayed at most once.
 *
 * Threads:   the worker's own.
 * Errors:    whenever the proxy is unsure, the client gets the invalidation.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_FORESEEN_WRITES_H
#define TWINRING_PROXY_REDIS_TRACKING_FORESEEN_WRITES_H

#include "proxy/redis/tracking/tracking_state.h"

/* Requests a prediction if the command needs one. Call it for each command of a tracking client,
 * before the command waits or begins. */
void foreseen_writes_prepare(struct tracking *t, const struct route *entry,
			     const struct command *cmd);
/* Returns the time until which the client's current command should wait for its prediction, or 0 if
 * it need not wait. The client resumes earlier when the prediction arrives. */
uint64_t foreseen_writes_awaited_until(const struct tracking *t);
/* Call it when the command begins. Returns false if there is no usable prediction for the
 * command. */
bool foreseen_writes_begin(struct tracking *t, const struct command *cmd);
/* Arrange for the write's reply to be compared with the prediction. Call it before the client's
 * next command, and at the end of the loop iteration. */
void foreseen_writes_watch_reply(struct tracking *t);

#endif

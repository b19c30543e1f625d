/* foreseen_writes.h - NOLOOP for writes whose result depends on the previous value, such as INCR,
 * HSET and LPUSH. tracking_state.h defines the terms.
 *
 * Before such a write, a script on the server predicts the key's next state and the write's reply.
 * The script is sent on the link that reports the key, so the reports of earlier changes arrive
 * first. The client's invalidation is left out only if the reply is as predicted, and own_writes.h
 * finds the predicted state. The reply is compared because it can reveal another client's change
 * that has since been undone.
 *
 * The prediction delays the write by one round trip. So it is made only for a client without
 * requests in flight, and a pipeline waits at most once.
 *
 * Threads:   the worker's own.
 * Errors:    whenever the proxy is unsure, the client gets the invalidation.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_FORESEEN_WRITES_H
#define TWINRING_PROXY_REDIS_TRACKING_FORESEEN_WRITES_H

#include "proxy/redis/tracking/tracking_state.h"

/* Call it for each command of a tracking client, before the command waits or begins. */
void foreseen_writes_prepare(struct tracking *t, const struct route *entry,
			     const struct command *cmd);
/* Until when that command should wait for its prediction; 0: not at all. The prediction's arrival
 * resumes the client. */
uint64_t foreseen_writes_awaited_until(const struct tracking *t);
/* Call it when the command begins. Returns false if its result is not predicted. */
bool foreseen_writes_begin(struct tracking *t, const struct command *cmd);
/* Arrange for the write's reply to be compared with the prediction. Call it before the client's
 * next command, and at the end of the loop iteration. */
void foreseen_writes_watch_reply(struct tracking *t);

#endif

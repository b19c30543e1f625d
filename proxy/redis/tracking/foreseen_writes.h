/* foreseen_writes.h - NOLOOP for writes whose result depends on the previous value: INCR, HSET,
 * LPUSH.
 *
 * Before such a write, a script at the server works out the key's next state and the reply. The
 * question goes by the link that reports the key, so the reports of earlier changes come first. The
 * client gets no invalidation only if the reply is as foreseen, and own_writes.h finds that state.
 * The reply counts because it can show a change by another client that was undone since.
 *
 * The write waits for one round trip. So only a client without requests in flight gets this, and a
 * pipeline waits once at most.
 *
 * Threads:   the worker's own.
 * Errors:    whenever the proxy is unsure, the client gets the invalidation.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_FORESEEN_WRITES_H
#define TWINRING_PROXY_REDIS_TRACKING_FORESEEN_WRITES_H

#include "proxy/redis/tracking/tracking_state.h"

/* For each command of a tracking client, before it waits or begins. */
void foreseen_writes_prepare(struct tracking *t, const struct route *entry,
			     const struct command *cmd);
/* Until when that command should wait; 0: not at all. The answer resumes the client. */
uint64_t foreseen_writes_awaited_until(const struct tracking *t);
/* The command begins now. False: its result is not known. */
bool foreseen_writes_begin(struct tracking *t, const struct command *cmd);
/* Has the reply compared. Call it before the client's next command, and at the end of the loop
 * iteration. */
void foreseen_writes_watch_reply(struct tracking *t);

#endif

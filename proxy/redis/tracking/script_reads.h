/* script_reads.h - tracks the keys that a script reads without naming them in KEYS.
 *
 * Newer Redis versions track such keys, but the proxy does not learn their names. So after a script
 * that may read them, the client gets an invalidation for every key that changes at the script's
 * server: broadcast.h.
 *
 * Threads:   the worker's own.
 * Errors:    if the server is not reporting yet, all keys are invalidated right after the reply.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_SCRIPT_READS_H
#define TWINRING_PROXY_REDIS_TRACKING_SCRIPT_READS_H

#include "proxy/redis/tracking/tracking_state.h"

/* Call both functions for any command whose keys are tracked. This one asks the servers to report
 * all keys, if needed. Returns true if some have not confirmed yet. */
bool script_reads_prepare(struct tracking *t, const struct route *entry, const struct command *cmd);
/* The command begins now. */
void script_reads_begin(struct tracking *t, const struct route *entry, const struct command *cmd);

#endif

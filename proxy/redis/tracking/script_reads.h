/* script_reads.h - supports CLIENT TRACKING for scripts that read keys without declaring them in
 * KEYS.
 *
 * Newer Redis versions track such keys too, and send invalidations for them. The proxy must do the
 * same, but it cannot see which keys the script reads. So before it sends a script that may read
 * undeclared keys, the proxy asks the script's server to report every key that changes. The client
 * then gets an invalidation for each reported key (broadcast.h).
 *
 * Threads:   the worker's own.
 * Errors:    if the script starts before its server reports all keys, the client's whole cache is
 *            invalidated right after the reply.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_SCRIPT_READS_H
#define TWINRING_PROXY_REDIS_TRACKING_SCRIPT_READS_H

#include "proxy/redis/tracking/tracking_state.h"

/* Call it before any command whose keys are tracked. If the command is a script that may read
 * undeclared keys, this asks the script's servers to report all keys. Returns true if some server
 * has not confirmed that yet. */
bool script_reads_prepare(struct tracking *t, const struct route *entry, const struct command *cmd);
/* Call it when the command begins. If the command is a script that may read undeclared keys, then
 * from now on the client gets an invalidation for every key that changes on the script's
 * servers. */
void script_reads_begin(struct tracking *t, const struct route *entry, const struct command *cmd);

#endif

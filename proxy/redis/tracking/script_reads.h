/* script_reads.h - the keys that a script reads without naming them in KEYS.
 *
 * Newer servers track such keys, but the proxy does not learn their names. So after a script that
 * may read them, the client hears of every key that changes at the script's server: broadcast.h.
 *
 * Threads:   the worker's own.
 * Errors:    if the server does not report yet, everything is invalidated right behind the reply.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_SCRIPT_READS_H
#define TWINRING_PROXY_REDIS_TRACKING_SCRIPT_READS_H

#include "proxy/redis/tracking/tracking_state.h"

/* Both are for any command whose keys are tracked. The first asks the servers for their reports.
 * True: some have not answered yet. */
bool script_reads_prepare(struct tracking *t, const struct route *entry, const struct command *cmd);
/* The command begins now. */
void script_reads_begin(struct tracking *t, const struct route *entry, const struct command *cmd);

#endif

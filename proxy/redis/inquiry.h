/* inquiry.h - asks the servers for their part of the reply to INFO, CONFIG GET, or a subcommand of
 * COMMAND.
 *
 * A subcommand of COMMAND names a Redis command, and the client gets the reply of the first server
 * that knows the named command. For INFO, the merged reply of several servers is cached briefly for
 * all clients (shared/kept_info.h).
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_INQUIRY_H
#define TWINRING_PROXY_REDIS_INQUIRY_H

#include "proxy/session/client_state.h"

/* Starts asking the servers for their part of the reply to `cmd`. `own` is the proxy's part of the
 * reply. Returns false if no server is up; `own` is then the whole reply. */
bool inquiry_begin(struct client_conn *c, const struct route *entry, const struct command *cmd,
		   struct scratch *own);
/* Drops the cached INFO, so that the next INFO asks the servers again. Call it when a client's
 * command has changed what INFO would show, as FLUSHALL does. */
void inquiries_forget(struct core *core);

#endif

/* inquiry.h - asks the servers for their part of INFO and CONFIG GET.
 *
 * For a subcommand of COMMAND, the reply of the first server that knows the name is the answer.
 *
 * Clients share the answer of several servers to INFO: shared/kept_info.h.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_INQUIRY_H
#define TWINRING_PROXY_REDIS_INQUIRY_H

#include "proxy/session/client_state.h"

/* `own` is the proxy's part of the reply. Returns false if no server is up; `own` is then the whole
 * reply. */
bool inquiry_begin(struct client_conn *c, const struct route *entry, const struct command *cmd,
		   struct scratch *own);
/* A client's command has changed the servers, so the next INFO asks them again. */
void inquiries_forget(struct core *core);

#endif

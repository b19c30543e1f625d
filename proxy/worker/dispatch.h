/* dispatch.h - gives each command that no route takes to the module that answers it.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_DISPATCH_H
#define TWINRING_PROXY_WORKER_DISPATCH_H

#include "proxy/session/client_state.h"

/* A command that the proxy answers itself: OP_LOCAL. */
void client_answer_local(struct client_conn *c, const struct route *entry,
			 const struct command *cmd);
/* For a Redis client after MULTI, SUBSCRIBE, SELECT or CLIENT REPLY. Returns false if the command
 * takes the usual path. */
bool client_answer_in_state(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* Answer with an error, because the listener's pool does not exist yet. */
void client_answer_nowhere(struct client_conn *c, const struct codec *codec,
			   const struct command *cmd);

#endif

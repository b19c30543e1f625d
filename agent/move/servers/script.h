/* script.h - sends a Redis server one of the Lua scripts for moving keys. It uses EVALSHA where
 * possible.
 *
 * If the server does not have the script, the request is repeated with EVAL. Later requests on the
 * same connection may already be ahead of that EVAL, so scripts can run out of order.
 *
 * Threads:   the event loop's thread.
 * Ownership: the server's struct mover_node keeps each request until it is answered, or until
 *            mover_scripts_free().
 * Errors:    are passed to `fn`, as with server_conn_ask().
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_SCRIPT_H
#define TWINRING_AGENT_MOVE_SERVERS_SCRIPT_H

#include "agent/move/servers/job.h"

/* Send the EVAL command in `eval` over `c`, which must be a connection to `n` that is up. This
 * function takes ownership of the buffer in `eval`, and leaves `eval` empty. */
void mover_script_ask(struct mover_node *n, struct server_conn *c, struct scratch *eval,
		      server_answer_fn fn, void *ctx);
/* Free the unanswered requests. Call this after the node's connections are freed. */
void mover_scripts_free(struct mover_node *n);

#endif

/* script.h - run one of our scripts at a Redis server, by its digest if the server knows it.
 *
 * A script that the server does not have is sent again with its text. So it may run after requests
 * that were sent later on the same connection.
 *
 * Threads:   the loop's.
 * Ownership: the node keeps a request until it is answered, or until mover_scripts_free().
 * Errors:    `fn` gets them, as with server_conn_ask().
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_SCRIPT_H
#define TWINRING_AGENT_MOVE_SERVERS_SCRIPT_H

#include "agent/move/servers/job.h"

/* `c` is a connection of `n` that is up. Takes the bytes of `eval`, and leaves it empty. */
void mover_script_ask(struct mover_node *n, struct server_conn *c, struct scratch *eval,
		      server_answer_fn fn, void *ctx);
/* Call it after the node's connections are freed. */
void mover_scripts_free(struct mover_node *n);

#endif

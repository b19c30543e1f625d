/* script_kill.h - SCRIPT KILL and FUNCTION KILL: finds the server that is busy, and stops its
 * script.
 *
 * The kill command cannot use the proxy's normal connections: their requests are stuck behind the
 * script, and the proxy treats a busy server as down. So the proxy opens a new connection to each
 * server of the pool, even to an ejected server. On it, the proxy sends only AUTH and the kill
 * command.
 *
 * Threads:   the worker's own.
 * Ownership: the connections belong to the request's state, and close with it.
 * Errors:    the client gets a server's error. But it gets -NOTBUSY only if every server has
 *            answered -NOTBUSY.
 */
#ifndef TWINRING_PROXY_REDIS_SCRIPT_KILL_H
#define TWINRING_PROXY_REDIS_SCRIPT_KILL_H

#include "proxy/session/client_state.h"

void client_kill_script(struct client_conn *c, const struct route *entry,
			const struct command *cmd);

#endif

/* health_check.h - makes a Redis client's PING and INFO say whether its requests would be served.
 *
 * The proxy normally answers PING itself. While all servers of the pool are marked down, it sends
 * the PING to one of them, so the PING fails or succeeds as any other request does. A Dynomite node
 * always asks its local server. During a failover PING succeeds, because requests only wait.
 *
 * Threads:   the worker's own.
 * Errors:    the client gets the error of a PING that has failed.
 */
#ifndef TWINRING_PROXY_WORKER_HEALTH_CHECK_H
#define TWINRING_PROXY_WORKER_HEALTH_CHECK_H

#include "proxy/session/client_state.h"

/* Returns true if the PING was sent to a server; the client then gets the reply later. */
bool health_check_send_ping(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* True if all of this client's requests for servers fail at once. */
bool health_check_fails(const struct client_conn *c, const struct route *entry);

#endif

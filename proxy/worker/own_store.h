/* own_store.h - PING and /readyz of a Dynomite node fail while its local server is unreachable.
 *
 * Threads:   the worker's own; main may call own_store_is_away().
 * Ownership: the state is worker.own_store.
 * Errors:    a client gets the error of the server.
 */
#ifndef TWINRING_PROXY_WORKER_OWN_STORE_H
#define TWINRING_PROXY_WORKER_OWN_STORE_H

#include "proxy/session/client_state.h"

/* For PING. True: the local server is asked, and the client gets its reply later. */
bool own_store_ping(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Once a second: the first worker probes the local server, so that an idle node knows its state
 * too. */
void own_store_probe(struct worker *w);
/* `w` is the first worker. */
bool own_store_is_away(const struct worker *w);

#endif

/* own_store.h - makes /readyz fail while the proxy's local server is unreachable.
 *
 * This applies when the proxy runs as a Dynomite node. The *local server*, or own store, is the one
 * Redis or memcached that the node is in front of.
 *
 * Threads:   the worker's own. The main thread may call own_store_is_away().
 * Ownership: the state is worker.own_store.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_WORKER_OWN_STORE_H
#define TWINRING_PROXY_WORKER_OWN_STORE_H

#include "proxy/session/client_state.h"

/* Returns the route to the local server, or NULL if the proxy has none. */
const struct route *own_store_route(const struct worker *w);
/* Call it once a second. The first worker probes the local server, so that even an idle node knows
 * whether that server is up. */
void own_store_probe(struct worker *w);
/* True if the local server has failed its last probe, or is marked down. `w` must be the first
 * worker. */
bool own_store_is_away(const struct worker *w);

#endif

/* new_scripts.h - gives the new servers of a ring change the scripts that this proxy knows.
 *
 * A client may load a script through one proxy, and run it by its digest through another that has
 * never seen the text. Redis cannot return a script's text. So in the phase HOLD, each proxy asks
 * the new servers which of its scripts they are missing, and sends those. In HOLD-R, the same phase
 * of a rollback, it asks the old servers.
 *
 * Threads:   a worker's own; one worker does it for all.
 * Ownership: a question keeps its view until it is answered.
 * Errors:    are ignored: EVALSHA then gets -NOSCRIPT, as from a server that has restarted.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_NEW_SCRIPTS_H
#define TWINRING_PROXY_ROUTES_MOVING_NEW_SCRIPTS_H

#include "proxy/core/server_pool.h"

/* Call it for each pool that has changed in `view`. */
void new_scripts_offer(struct snapshot_view *view, const struct server_pool *pool);

#endif

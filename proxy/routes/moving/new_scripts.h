/* new_scripts.h - loads this proxy's known scripts on the servers that a ring change adds.
 *
 * A client may load a script through one proxy, and run it by its digest through another proxy that
 * has never seen the text. That second proxy cannot load the script on a new server, because Redis
 * has no command that returns a script's text. So the first proxy must load the script. Each proxy
 * therefore asks the new servers about all scripts whose text it has, and sends the missing ones.
 *
 * This happens in the phase HOLD, in which writes pause just before keys start to move. If the ring
 * change is rolled back, the corresponding phase is HOLD-R, and the proxy asks the old servers
 * instead.
 *
 * Threads:   one worker does this for the whole proxy.
 * Ownership: each request holds a reference to `view` until it is answered.
 * Errors:    are ignored. A later EVALSHA may get -NOSCRIPT, as it would after a server restart.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_NEW_SCRIPTS_H
#define TWINRING_PROXY_ROUTES_MOVING_NEW_SCRIPTS_H

#include "proxy/core/server_pool.h"

/* Call it for each pool that has changed in the new configuration snapshot `view`. */
void new_scripts_offer(struct snapshot_view *view, const struct server_pool *pool);

#endif

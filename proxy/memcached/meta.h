/* meta.h - what memcached's meta commands need beyond the usual request path.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_MEMCACHED_META_H
#define TWINRING_PROXY_MEMCACHED_META_H

#include "proxy/session/client_state.h"

/* With `meta_commands: auto`, a pool allows meta commands if all its servers support them. The
 * proxy asks the servers only when a client sends the first meta command. That client waits until
 * each server has reported its version or has proved unreachable. The result is kept in
 * worker.limits, so that later commands cost nothing more.
 *
 * An unreachable server is ignored. When that server returns, or when any server is replaced, the
 * proxy asks for the version on the new connection before it sends requests on that connection
 * (dest.meta). The proxy then decides again whether the pool allows meta commands. Each worker asks
 * the servers separately. */

/* Call it for a command that may be a meta command. The client waits until the proxy knows whether
 * the pool's servers support meta commands. */
void client_await_meta(struct client_conn *c);
/* Call it for a command with CMD_ECHOES, which is an `mg` with the flag `k` (key) or `O` (opaque
 * token). Even a miss must send that key or token back to the client. If the request fails, the
 * proxy may have to answer with a miss, for example with `on_error: miss`. But by the time of the
 * failure, the text of the request is gone, so this function keeps a copy. */
void client_keep_miss(struct client_conn *c, struct request *req);
/* The callback for core.servers.on_meta. It runs when a worker has found out whether a server
 * supports meta commands. */
void meta_on_change(struct core *core);

#endif

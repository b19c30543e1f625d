/* meta.h - what memcached's meta commands need beyond the usual request path.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_MEMCACHED_META_H
#define TWINRING_PROXY_MEMCACHED_META_H

#include "proxy/session/client_state.h"

/* With `meta_commands: auto` a pool may use them if every server of the pool knows them. No server
 * is asked before a client sends the first meta command. That client waits until each server has
 * reported its version or cannot be reached. The result is kept in worker.limits, so that later
 * commands cost nothing more.
 *
 * A server that cannot be reached does not count. When it is back, or when a server was replaced,
 * the new connection asks for the version before it carries requests (dest.meta), and the pool is
 * judged again. Each worker asks for itself. */

/* The command may be a meta command: wait until it is known whether the pool supports them. */
void client_await_meta(struct client_conn *c);
/* CMD_ECHOES: write the request's miss now, as its line is gone when it fails. */
void client_keep_miss(struct client_conn *c, struct request *req);
/* For core.servers.on_meta. */
void meta_on_change(struct core *core);

#endif

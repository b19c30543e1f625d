/* destination.h - one server as one worker sees it.
 *
 * It follows the server from snapshot to snapshot, takes its requests, and hears the events of its
 * connections. A server with a DNS name keeps its destination when the name gets another address.
 *
 * Threads:   its worker's own.
 * Ownership: views hold references; the last dest_unref() closes it. A request borrows a
 *            destination from its view.
 * Errors:    requests are answered with them; nothing is returned.
 */
#ifndef TWINRING_PROXY_SERVER_DESTINATION_H
#define TWINRING_PROXY_SERVER_DESTINATION_H

#include "proxy/server/base/dest_results.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/dest_ask.h"
#include "proxy/server/dest_direct.h"
#include "proxy/server/dest_health.h"
#include "proxy/server/dest_lanes.h"

/* For conns_init(). */
extern const struct conn_events dest_conn_events;

struct dest *dest_new(struct core *core, const struct server_pool *pool,
		      const struct pool_server *server);
/* A newer snapshot names the same server: follow its options from here on. */
void dest_update(struct dest *d, const struct server_pool *pool, const struct pool_server *server);
/* Newer views do not have it. It keeps the last snapshot that names it, because a request of an
 * even older view may still use it. */
void dest_retire(struct dest *d, struct snapshot_life *last_snapshot);
enum { DEPOSED_US = 1000000 };
/* This address is not the primary any more, or not a replica that may be read. Requests under way
 * get DEPOSED_US to finish, also without a timeout and while keys move. New ones fail, or wait
 * for the next primary: retry/README.md. */
void dest_depose(struct dest *d);
/* Close all connections that owe replies; their requests fail. */
void dest_fail_all(struct dest *d, enum err e);
/* Another connection to the server was dead, so close the idle ones before they are needed. */
void dest_doubt_idle(struct dest *d);

/* Queue the request; its bytes leave at the end of this turn. Never blocks, never answers inline.
 * Copies or references what it needs of key, head and body. */
void dest_send(struct dest *d, struct request *req);

#endif

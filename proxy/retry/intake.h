/* intake.h - decides which requests go into a retry queue (queue.h).
 *
 * Most requests are *direct*: they go straight to a connection, which keeps their order. A queue
 * holds one client's requests for one server, or for one slot of a Redis Cluster. It is created
 * when a request has to wait, or when direct requests may have to be sent again.
 *
 * A *view* is a worker's snapshot of the topology, together with its connections. A *private
 * connection* is reserved for one client, as between WATCH and EXEC.
 *
 * Threads:   the worker's own.
 * Ownership: a queue that takes a request also answers it, later.
 * Errors:    an error is delivered as the request's answer.
 */
#ifndef TWINRING_PROXY_RETRY_INTAKE_H
#define TWINRING_PROXY_RETRY_INTAKE_H

#include "proxy/server/base/retry_hooks.h"

/* The callbacks through which connections reach the retry queues. core.retry.hooks points here. */
extern const struct retry_hooks retry_hooks;

/* A faster version of dest_send() for a Redis Cluster. Use it only if the pool has no local cache,
 * and does not read from replicas. `req` must have exactly one key, and req->slot must be set. `d`
 * must be the slot's owner in the worker's newest view. */
void retry_send_to_slot(struct dest *d, struct request *req);
/* True if the client of `req` has a queue for this server or slot. The local cache must then not
 * answer `req`, because `req` would overtake the queued requests. */
bool retry_holds_client(const struct dest *d, struct request *req);

/* Call it when core.view has replaced `old`, before any request is sent with the new view. */
void retry_adopt(struct core *core, const struct snapshot_view *old);

#endif

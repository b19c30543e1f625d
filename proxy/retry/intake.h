/* intake.h - decides which requests go into a retry queue (queue.h).
 *
 * Most requests are *direct*: they go straight to a connection, which keeps their order. A client
 * gets a queue when one of its requests has to wait, or when its direct requests may have to be
 * sent again.
 *
 * Threads:   the worker's own.
 * Ownership: a request that a queue takes is answered later.
 * Errors:    become the request's answer.
 */
#ifndef TWINRING_PROXY_RETRY_INTAKE_H
#define TWINRING_PROXY_RETRY_INTAKE_H

#include "proxy/server/base/retry_hooks.h"

/* For core.retry.hooks. */
extern const struct retry_hooks retry_hooks;

/* A shortcut for dest_send() in a Redis Cluster that has no local cache and no replica reads. `req`
 * must have one key, with its slot set. `d` must be the slot's owner in the worker's newest
 * snapshot. */
void retry_send_to_slot(struct dest *d, struct request *req);
/* True if the client of `req` has a queue for this server or slot. A cache must then not answer
 * `req`, because that would overtake the queued requests. */
bool retry_holds_client(const struct dest *d, struct request *req);

/* Call it when core.view has replaced `old`, before any request is sent with the new view. */
void retry_adopt(struct core *core, const struct snapshot_view *old);

#endif

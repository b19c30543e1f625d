/* failover_clients.h - with `on_error: close`, closes a pool's blocked clients and subscribers when
 * one of its servers gets a new primary, as a restart of Redis would.
 *
 * Subscribers must be closed, because they may have missed messages. Celery then drops all its
 * connections, and with them any job that it has not read yet. So its blocked connection must be
 * closed before the new primary can give it a job. That includes a connection that is between two
 * pops, because Celery sends its next pop before it looks at its subscription.
 *
 * Threads:   the worker's own.
 * Ownership: `old` is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_WORKER_FAILOVER_CLIENTS_H
#define TWINRING_PROXY_WORKER_FAILOVER_CLIENTS_H

#include "proxy/session/worker_state.h"

/* Call it when the worker has a new view, before blocked clients send pops in that view. */
void failover_clients_close(struct worker *w, const struct snapshot_view *old);

#endif

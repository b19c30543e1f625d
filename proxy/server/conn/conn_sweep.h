/* conn_sweep.h - the sweep: a timer that checks all waiting connections for timeouts.
 *
 * Threads:   a worker's own.
 * Ownership: the timer is in core.conns.
 * Errors:    requests time out here. The connection's destination is told of timeouts and silence.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_SWEEP_H
#define TWINRING_PROXY_SERVER_CONN_CONN_SWEEP_H

#include "proxy/server/conn/conn_state.h"

/* For the worker: before the first connection, and after the last. */
void conns_init(struct core *core, const struct conn_events *events);
void conns_fini(struct core *core);
/* A name has been looked up: connections that waited for it continue. */
void conns_on_lookup(struct core *core);
/* True if an asynchronous request is still in flight, and has not timed out. */
bool conns_have_unheard(const struct core *core);
/* Close all connections that are waiting for their server. Their requests fail. */
void conns_close(struct core *core);

#endif

/* conn_sweep.h - the sweep: a timer that looks for timeouts on all connections that are waiting for
 * their server.
 *
 * Threads:   a worker's own.
 * Ownership: the timer is in core.conns.
 * Errors:    requests time out here. Timeouts and silence count towards marking the server down.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_SWEEP_H
#define TWINRING_PROXY_SERVER_CONN_CONN_SWEEP_H

#include "proxy/server/conn/conn_state.h"

/* The worker calls conns_init() before its first connection, and conns_fini() after its last. */
void conns_init(struct core *core, const struct conn_events *events);
void conns_fini(struct core *core);
/* Call it when a DNS lookup has finished. Resumes the connections that waited for it. */
void conns_on_lookup(struct core *core);
/* True if an asynchronous request, one that no client waits for, is in flight and has not timed
 * out. */
bool conns_have_async(const struct core *core);
/* Close all connections that are waiting for their server. Their requests fail. */
void conns_close(struct core *core);

#endif

/* methods.h - implements the methods of the proxy's control socket, and sends events to its
 * subscribers.
 *
 * Threads:   main only.
 * Ownership: see control_fn in socket.h.
 * Errors:    go to the caller of the method.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_METHODS_H
#define TWINRING_PROXY_PROCESS_CONTROL_METHODS_H

#include "proxy/process/control/socket.h"
#include "proxy/process/state.h"

/* The `ctx` of these methods is the proxy. */
extern const struct control_ops control_methods;

/* Call it when all requests that were routed by an older topology have finished. It notifies the
 * control socket's clients that are waiting for this. */
void proxy_control_drained(struct proxy *p);
/* Send the servers' health to subscribers: once a second, and at once when a server goes down or
 * comes back. */
void proxy_control_health(struct proxy *p);

#endif

/* methods.h - what the methods of the control socket do to a proxy, and the events that it sends.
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

/* Call it when no request routed by an older topology is in flight any more. It notifies the
 * callers that wait for this. */
void proxy_control_drained(struct proxy *p);
/* Send the servers' health to subscribers: once a second, and at once when one goes down or comes
 * back. */
void proxy_control_health(struct proxy *p);

#endif

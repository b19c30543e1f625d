/* lease.h - how long this proxy may act on a transition without hearing from its agent.
 *
 * Threads:   main only. Workers read the end of the lease from `struct worker_shared`.
 * Ownership: the state is part of struct proxy.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_LEASE_H
#define TWINRING_PROXY_PROCESS_LEASE_H

#include "proxy/process/state.h"

/* Allow this proxy to act on transitions for `ms`. An expired lease restarts only when no request
 * of an older snapshot is in flight. */
void proxy_lease(struct proxy *p, uint32_t ms);
bool proxy_lease_has_lapsed(const struct proxy *p);
/* True if a transition needs a lease, and this proxy has none. It then refuses moving keys. */
bool proxy_lacks_lease(const struct proxy *p);
uint64_t proxy_lease_left_ms(const struct proxy *p);
/* Call it when no request of an older snapshot is in flight any more. A lease that was waiting for
 * this now begins. Its time counts from when it was granted. */
void proxy_lease_begin(struct proxy *p);

#endif

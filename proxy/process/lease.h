/* lease.h - the lease limits how long this proxy may take part in a transition without hearing from
 * its agent.
 *
 * A transition moves keys between servers in several phases. The agent renews the lease regularly.
 * A snapshot is one version of the configuration, as the workers use it. After the configuration
 * has changed, requests in flight may still use an older snapshot.
 *
 * Threads:   main only. Workers read the end of the lease from `struct worker_shared`.
 * Ownership: the state is part of struct proxy.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_LEASE_H
#define TWINRING_PROXY_PROCESS_LEASE_H

#include "proxy/process/state.h"

/* Grant or renew the lease for `ms`.
 *
 * One lease covers all snapshots. Suppose that the proxy has no valid lease, and that some requests
 * still use an older snapshot. The other proxies may have left that snapshot's phase meanwhile, and
 * a new lease would let those requests act on the outdated phase. So in that case the lease is
 * deferred until those requests have ended. */
void proxy_lease(struct proxy *p, uint32_t ms);
bool proxy_lease_has_lapsed(const struct proxy *p);
/* True if a transition needs a lease, and this proxy has none. The proxy then refuses requests for
 * the keys that are moving. */
bool proxy_lacks_lease(const struct proxy *p);
uint64_t proxy_lease_left_ms(const struct proxy *p);
/* Call it when all requests that used an older snapshot have finished. If proxy_lease() has
 * deferred a lease, that lease now begins. It still ends `ms` after the call of proxy_lease(). */
void proxy_lease_begin(struct proxy *p);

#endif

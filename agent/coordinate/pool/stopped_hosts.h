/* stopped_hosts.h - a cache does not wait for a host that was stopped cleanly.
 *
 * No proxy runs on such a host, and its agent reads the tree before the host serves a cache again:
 * see agent/follow/host_stop.h.
 *
 * Threads:   the agent's loop.
 * Ownership: none.
 * Errors:    none; while something has not been read, the cache waits for the host.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_STOPPED_HOSTS_H
#define TWINRING_AGENT_COORDINATE_POOL_STOPPED_HOSTS_H

#include "agent/coordinate/pool/managed_pool.h"

/* True if the pool's next step need not wait for this agent, which has no session. */
bool stopped_host_is_excused(struct managed_pool *mp, const char *agent);

#endif

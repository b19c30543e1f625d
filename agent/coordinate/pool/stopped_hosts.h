/* stopped_hosts.h - in a cache pool, a ring change does not wait for a cleanly stopped host.
 *
 * A ring change normally waits until each registered host has applied each step. It need not wait
 * for a stopped host, because no proxy runs there. When that host starts again, its proxies wait
 * for the agent to read the current ring from the tree: see agent/follow/host_stop.h.
 *
 * Threads:   the agent's loop.
 * Ownership: none.
 * Errors:    none. Until the coordinator has read the host's node and the pool's mode from the
 *            tree, the ring change waits for the host.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_STOPPED_HOSTS_H
#define TWINRING_AGENT_COORDINATE_POOL_STOPPED_HOSTS_H

#include "agent/coordinate/pool/managed_pool.h"

/* True if the pool's next step need not wait for this agent. Call it only for an agent that has no
 * ZooKeeper session. */
bool stopped_host_is_excused(struct managed_pool *mp, const char *agent);

#endif

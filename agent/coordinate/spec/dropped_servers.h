/* dropped_servers.h - find out which of the servers that DNS has dropped are gone.
 *
 * Kubernetes terminates a pod before DNS drops it. A ring change would wait for such a server, and
 * votes eject only a few servers at a time. So the coordinator probes each dropped server for as
 * long as a ring has it. A server that answers hands its keys over. A silent one is treated as if
 * an operator had pinned it out of the ring.
 *
 * Threads:   the agent's loop.
 * Ownership: the caller owns the list; NULL is the empty one.
 * Errors:    a name without an address counts as a failure, because a terminated pod has none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_DROPPED_SERVERS_H
#define TWINRING_AGENT_COORDINATE_SPEC_DROPPED_SERVERS_H

#include "agent/coordinate/pool/managed_pool.h"
#include "common/model/pool/server_set.h"

struct dropped_server;

/* Probe the servers of the pool's rings that are not in `wanted`, and no others. */
void dropped_servers_update(struct dropped_server **list, struct managed_pool *mp,
			    struct server_set wanted);
bool dropped_server_is_gone(const struct dropped_server *list, const char *server);
void dropped_servers_free(struct dropped_server **list);

#endif

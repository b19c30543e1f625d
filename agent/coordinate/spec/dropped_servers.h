/* dropped_servers.h - finds out whether a server that DNS no longer lists is still running.
 *
 * Kubernetes can terminate a pod before DNS drops it. The ring change that removes the pod would
 * then wait for a dead server. Health checks can eject a dead server, but only a limited number of
 * servers, and DNS may drop more than that. So the coordinator probes each dropped server that is
 * still in one of the pool's rings. As long as the server answers, its keys are moved as usual.
 * After three failed probes in a row the server is "gone": probing stops, and the server is treated
 * as if an operator had ejected it.
 *
 * Threads:   the agent's loop.
 * Ownership: the caller owns the list; NULL is an empty list.
 * Errors:    a name that does not resolve counts as a failed probe, because a terminated pod has no
 *            address.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_DROPPED_SERVERS_H
#define TWINRING_AGENT_COORDINATE_SPEC_DROPPED_SERVERS_H

#include "agent/coordinate/pool/managed_pool.h"
#include "common/model/pool/server_set.h"

struct dropped_server;

/* Keep probing each server that is in one of the pool's rings but not in `wanted`. Stop probing all
 * other servers. */
void dropped_servers_update(struct dropped_server **list, struct managed_pool *mp,
			    struct server_set wanted);
bool dropped_server_is_gone(const struct dropped_server *list, const char *server);
void dropped_servers_free(struct dropped_server **list);

#endif

/* veto.h - may the coordinator replace a primary that it cannot reach?
 *
 * The coordinator itself may be the one that is cut off from the network. So there is no promotion
 * while most nannies, the agents that probe servers, find the primary healthy. Their votes against
 * a primary cause a promotion only if the replicas have lost that primary too. There is no veto for
 * a new primary that has failed before the nannies could find it.
 *
 * Nannies that abstain from ejections do count here. Otherwise the only vote could be that of a
 * dead host's nanny, whose session has not expired yet.
 *
 * Threads:   the agent's loop.
 * Ownership: arguments are borrowed.
 * Errors:    while the votes have not been read, the veto stands.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_VETO_H
#define TWINRING_AGENT_COORDINATE_POOL_VETO_H

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/promote/server_case.h"

enum nannies_view veto_read(struct managed_pool *mp, const struct server_spec *server,
			    const struct primary_record *record);

#endif

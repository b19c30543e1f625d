/* veto.h - may the coordinator replace a primary that it cannot reach?
 *
 * The primary may be healthy, and the coordinator itself cut off from the network. So it asks the
 * nannies, the agents that probe servers:
 * - If most nannies find the primary healthy, they veto the promotion.
 * - Right after a promotion, the nannies may still be probing the previous primary. Their votes
 *   then say nothing about the new primary, so they have no veto.
 *
 * The opposite can happen too: the coordinator reaches the primary, but most nannies vote that the
 * primary is bad. These votes start a failover only if the replicas have also lost contact with the
 * primary.
 *
 * A nanny abstains when the fault may be its own, for example after it has lost its connection to
 * ZooKeeper. Its votes then do not count for ejections, but they do count here. Suppose that one
 * nanny has died, and the others abstain. The dead nanny stays listed until its session expires. It
 * casts no vote against the primary, so it seems to find the primary healthy. If the abstaining
 * nannies were not counted, the dead nanny alone would veto the promotion.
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

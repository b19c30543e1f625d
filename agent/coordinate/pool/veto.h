/* veto.h - may the coordinator replace a primary that it cannot reach?
 *
 * The coordinator itself may be the one that is cut off. So a majority of the nannies that finds
 * the primary good prevents a promotion. Bad votes cause one only if the replicas have lost the
 * primary too. There is no veto for a new primary that has failed before nannies could find it.
 * Nannies that abstain from ejections count here. Otherwise the nanny of a dead host, whose session
 * still lasts, could have the only vote.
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

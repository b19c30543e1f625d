/* gutter_gauges.h - adds up what the hosts report in pools/P/gutter, for the coordinator's metrics.
 *
 * The node pools/P/gutter/SERVER/AGENT in the tree says whether that agent's host sends the
 * server's keys to the gutter, the fallback cache (field "away"). The node also says how many
 * deletes the host holds until that server returns (field "notes").
 *
 * Threads:   the agent's loop.
 * Ownership: arguments are borrowed.
 * Errors:    a node that has not been read yet, or is invalid, counts as empty.
 */
#ifndef TWINRING_AGENT_COORDINATE_GUTTER_GAUGES_H
#define TWINRING_AGENT_COORDINATE_GUTTER_GAUGES_H

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/notify/agent_metrics.h"

void gutter_gauges_observe(const struct managed_pool *mp, struct agent_pool_metrics *m);

#endif

/* replica_survey.h - finds the primary of each server, and the replicas that are in sync, by asking
 * the server's Redis instances.
 *
 * This is for pools that have no report from a coordinator: see replica_status.h.
 *
 * Threads:   one. Blocks for some seconds if an address is silent.
 * Ownership: the pool is borrowed. The result is a new reference.
 * Errors:    an instance that this host cannot reach gets the role `away`, with the reason.
 */
#ifndef TWINRING_AGENT_VIEW_REPLICA_SURVEY_H
#define TWINRING_AGENT_VIEW_REPLICA_SURVEY_H

#include <jansson.h>

#include "common/model/pool/topology.h"

/* Returns {SERVER: REPORT} for each server with replicas; each report has the format of
 * replica_set_report_to_json(). A server counts as protected if its primary answers and a replica
 * is in sync. `cluster` is the fleet's id (lineage). */
json_t *replica_survey(const struct pool_spec *pool, const char *cluster);

#endif

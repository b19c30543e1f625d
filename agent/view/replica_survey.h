/* replica_survey.h - ask the servers themselves which instance is the primary, and which are in
 * sync.
 *
 * This is for pools that have no report from a coordinator: see replica_status.h.
 *
 * Threads:   one. Blocks for some seconds if an address is silent.
 * Ownership: the pool is borrowed. The result is a new reference.
 * Errors:    what cannot be reached from this host is `away`, with the reason.
 */
#ifndef TWINRING_AGENT_VIEW_REPLICA_SURVEY_H
#define TWINRING_AGENT_VIEW_REPLICA_SURVEY_H

#include <jansson.h>

#include "common/model/pool/topology.h"

/* {SERVER: as replica_set_report_to_json()} for each server with replicas. A server counts as
 * protected while its primary answers and a replica is in sync. `cluster`: the fleet's id
 * (lineage). */
json_t *replica_survey(const struct pool_spec *pool, const char *cluster);

/* {ADDRESS: true} for the replicas in a primary's INFO; a new reference. */
json_t *replica_survey_linked(const char *info);

#endif

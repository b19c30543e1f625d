/* replica_report.h - shows operators which instance of each Redis server this proxy considers the
 * primary.
 *
 * Threads:   main only.
 * Ownership: the server's entry in the statistics owns its report.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_REPLICA_REPORT_H
#define TWINRING_PROXY_PROCESS_REPLICA_REPORT_H

#include "proxy/process/state.h"

/* Returns a new report for a server with replicas, or NULL for any other server:
 *
 *   {"primary": ADDRESS or null, "term": 3, "why": TEXT,
 *    "copies": [{"address", "rack", "role", "lag_bytes", "problem"}]}
 *
 * "term" is a number that rises when a new primary is promoted. "why" is present only if there is
 * no primary that answers, and "problem" only if the instance does not answer. */
json_t *replica_report_of(const struct proxy *p, const struct pool_spec *pool,
			  const struct server_spec *server);

/* Update the reports and gauges in the statistics. `new_in` selects the pools to update. 0 selects
 * all pools that have replicas. Any other value is the serial number of a snapshot (a version of
 * the topology), and selects the pools that were newly built for that snapshot. */
void replica_report_to_stats(const struct proxy *p, uint64_t new_in);

#endif

/* replica_report.h - shows operators which instance of each server this proxy considers the
 * primary.
 *
 * Threads:   main only.
 * Ownership: the server's entry in the statistics owns its report.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_REPLICA_REPORT_H
#define TWINRING_PROXY_PROCESS_REPLICA_REPORT_H

#include "proxy/process/state.h"

/* A new object for a server with replicas, else NULL:
 *
 *	{"primary": ADDRESS or null, "term": 3, "why": only without a primary that answers,
 *	 "copies": [{"address", "rack", "role", "lag_bytes"}]}
 */
json_t *replica_report_of(const struct proxy *p, const struct pool_spec *pool,
			  const struct server_spec *server);

/* Update the reports and gauges in the statistics. If `new_in` is 0, update all pools that have
 * replicas. Otherwise update only the pools that are new in the snapshot with that serial
 * number. */
void replica_report_to_stats(const struct proxy *p, uint64_t new_in);

#endif

/* cluster_report.h - read and merge the JSON reports that proxies give about a Redis Cluster, and
 * describe the reports in sentences. The "map" says which node owns each slot. A report is:
 *
 *	{"has_map": true, "is_down": false, "epoch": 6, "trouble": null or why the map is missing or
 *	 old, "slots_without_owner": 0, "ranges_without_owner": [[FIRST, LAST]],
 *	 "slots_moving": 1, "moves": [{"slot", "from", "to"}], "failed_nodes": [ADDRESS],
 *	 "shard_count": 3, "replica_count": 3,
 *	 "shards": [{"server": ADDRESS, "has_failed", "slots": 5461, "slot_ranges": [[FIRST, LAST]],
 *		     "copies": [{"address", "id", "rack",
 *				 "role": "primary", "replica" or "away"}]}]}
 *
 * Lists of ranges and moves may be truncated, but the counts are exact. A report of several hosts
 * also has "troubled_hosts": [{"agent", "has_map", "trouble"}].
 *
 * Threads:   any; the functions are pure.
 * Ownership: reports are borrowed; results are new references.
 * Errors:    a missing member counts as 0 or as empty. A NULL report counts as empty.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_CLUSTER_REPORT_H
#define TWINRING_COMMON_MODEL_USAGE_CLUSTER_REPORT_H

#include <jansson.h>
#include <stdint.h>

enum { CLUSTER_RANGES_MAX = 16, CLUSTER_MOVES_MAX = 16 };

/* Kinds of problem, ordered from the most severe. */
enum cluster_condition {
	CLUSTER_DOWN,	  /* no request works */
	CLUSTER_DEGRADED, /* some requests fail */
	CLUSTER_AT_RISK,  /* the map may be stale */
	CLUSTER_MOVING,
	CLUSTER_WARNING,
};

/* A list with a sentence for each problem of this kind in the report. */
json_t *cluster_report_lines(const json_t *report, enum cluster_condition kind);
/* A summary such as "Redis Cluster: 3 shards, 3 replicas". */
json_t *cluster_report_sum(const json_t *report);
/* The shards as a list of servers, in the form of `twinringctl servers --json`. `measured`:
 * {SERVER: TRAFFIC}; may be NULL. */
json_t *cluster_report_servers(const json_t *report, const json_t *measured);
/* The shard that has this slot, borrowed. NULL: no shard has the slot, or the slot's range was cut
 * from a truncated list. */
const json_t *cluster_report_owner(const json_t *report, uint32_t slot);

/* Merge `reports` into `sum`. Both are {POOL: REPORT}, from the proxies of one host. If both have a
 * report on a pool, keep the worse report, so that a healthy proxy does not hide another proxy's
 * trouble. A report without a map is the worst, and a report whose map may be stale is worse than
 * one with a current map. In a tie, keep the report with the higher epoch. */
void cluster_reports_add(json_t *sum, json_t *reports);
/* Combine all hosts' reports on `pool`. `agents` is a list of agents, each of which has its reports
 * in the member "clusters". The result is the report with the best map, plus a list of the hosts
 * that have trouble. If no host has reported, the result is an empty object. */
json_t *cluster_report_of_hosts(const json_t *agents, const char *pool);

#endif

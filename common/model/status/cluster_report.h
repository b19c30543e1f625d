/* cluster_report.h - what proxies report about a Redis Cluster, which of several reports counts,
 * and its sentences. The "map" says which node owns each slot. reference/json-output.md lists the
 * members. Lists of ranges and moves may be truncated, but the counts are exact.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a report points into the arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_CLUSTER_REPORT_H
#define TWINRING_COMMON_MODEL_STATUS_CLUSTER_REPORT_H

#include "common/model/pool/shard_status.h"

enum { CLUSTER_RANGES_MAX = 16, CLUSTER_MOVES_MAX = 16 };

struct cluster_shard_report {
	const char *server; /* the address of its primary */
	bool has_failed;
	int64_t slots;
	json_t *slot_ranges; /* [[FIRST, LAST]] */
	struct instance_statuses instances;
};

struct slot_move {
	int64_t slot;
	const char *from, *to;
};

struct troubled_host {
	const char *agent;
	bool has_map;
	const char *trouble;
};

struct cluster_report {
	bool has_map, is_down;
	int64_t epoch;
	const char *trouble; /* why the map is missing, or may be stale */
	int64_t slots_without_owner;
	json_t *ranges_without_owner;
	int64_t slots_moving;
	struct {
		struct slot_move *items;
		size_t count;
	} moves;
	struct texts failed_nodes;
	int64_t shard_count, replica_count;
	struct {
		struct cluster_shard_report *items;
		size_t count;
	} shards;
	struct {
		struct troubled_host *items;
		size_t count;
	} troubled_hosts; /* only in the report of a fleet */
	json_t *document;
};

extern const struct schema cluster_report_schema, troubled_host_schema;

/* Merge `reports` into `sum`. Both are {POOL: REPORT}, from the proxies of one host. If both have a
 * report on a pool, keep the worse report, so that a healthy proxy does not hide another proxy's
 * trouble. A report without a map is the worst, and a report whose map may be stale is worse than
 * one with a current map. In a tie, keep the report with the higher epoch. */
void cluster_reports_add(json_t *sum, json_t *reports);
/* True if `report` has a more reliable map than `than`, or an equally reliable and newer one. */
bool cluster_report_is_better(const struct cluster_report *report,
			      const struct cluster_report *than);
/* The report that a status shows: `document`, which may be NULL, with the seeds of `pool`. */
struct cluster_report *cluster_report_with_seeds(struct arena *a, const json_t *document,
						 const struct pool_spec *pool);
/* NULL: no shard has the slot, or the slot's range was cut from a truncated list. */
const struct cluster_shard_report *cluster_report_owner(const struct cluster_report *r,
							uint32_t slot);

/* --- sentences ----------------------------------------------------------------------------- */

/* Each adds sentences to `lines`, if the Cluster is in that condition. */
void cluster_say_down(struct arena *a, const struct cluster_report *r, struct texts *lines);
void cluster_say_degraded(struct arena *a, const struct cluster_report *r, struct texts *lines);
void cluster_say_stale_map(struct arena *a, const struct cluster_report *r, struct texts *lines);
void cluster_say_moving(struct arena *a, const struct cluster_report *r, struct texts *lines);
void cluster_say_failed_nodes(struct arena *a, const struct cluster_report *r, struct texts *lines);
/* "Redis Cluster: 3 shards, 3 replicas" */
const char *cluster_summary(struct arena *a, const struct cluster_report *r);
/* "0-99, 200 and 7 more". `slot_count` includes the slots of ranges that were cut from the list. */
const char *slot_ranges_text(struct arena *a, const json_t *ranges, int64_t slot_count);

#endif

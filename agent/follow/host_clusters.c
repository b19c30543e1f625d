#include "agent/follow/host_clusters.h"

#include <stdbool.h>

#include "agent/follow/proxy_reports.h"
#include "common/model/status/cluster_report.h"

enum {
	SLOTS_PAUSE_US = 5000000,
	REPORTS_BYTES_MAX = 200000, /* about 600 shards with one replica each */
};

void host_clusters_record(struct host_clusters *h, const char *proxy, const json_t *event,
			  uint64_t now_us)
{
	proxy_reports_record(&h->heard, proxy, json_object_get(event, "clusters"), now_us);
}

/* Returns a copy of the reports that fits into the node. Lists of shards are emptied as needed. */
static json_t *cut_to_size(const json_t *reports)
{
	json_t *out = json_deep_copy(reports), *report = NULL;
	const char *pool = NULL;
	size_t used_bytes = 0;
	json_object_foreach (out, pool, report) {
		json_t *shards = json_object_get(report, "shards");
		const size_t bytes = json_dumpb(shards, NULL, 0, JSON_COMPACT);
		if (used_bytes + bytes > REPORTS_BYTES_MAX) json_array_clear(shards);
		else used_bytes += bytes;
	}
	return out;
}

/* Returns a copy of the reports without the fields that change while slots move. */
static json_t *without_slots(const json_t *reports)
{
	json_t *out = json_deep_copy(reports), *report = NULL, *shard = NULL;
	const char *pool = NULL;
	size_t i = 0;
	json_object_foreach (out, pool, report) {
		json_object_del(report, "epoch");
		json_object_del(report, "moves");
		json_object_del(report, "slots_moving");
		json_array_foreach (json_object_get(report, "shards"), i, shard) {
			json_object_del(shard, "slots");
			json_object_del(shard, "slot_ranges");
		}
	}
	return out;
}

static bool is_due(const struct host_clusters *h, const json_t *reports, uint64_t now_us)
{
	if (json_equal(reports, h->told)) return false;
	if (now_us - h->told_us >= SLOTS_PAUSE_US) return true;
	json_t *is = without_slots(reports), *was = without_slots(h->told);
	const bool differs = !json_equal(is, was);
	json_decref(is);
	json_decref(was);
	return differs;
}

void host_clusters_report(struct host_clusters *h, uint64_t now_us, json_t *registration)
{
	json_t *sum = proxy_reports_sum(h->heard, now_us, cluster_reports_add);
	json_t *reports = cut_to_size(sum);
	if (is_due(h, reports, now_us)) {
		json_decref(h->told);
		h->told = json_incref(reports);
		h->told_us = now_us;
	}
	if (json_object_size(h->told) > 0) json_object_set(registration, "clusters", h->told);
	json_decref(reports);
	json_decref(sum);
}

void host_clusters_fini(struct host_clusters *h)
{
	json_decref(h->heard);
	json_decref(h->told);
	*h = (struct host_clusters){ 0 };
}

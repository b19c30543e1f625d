#include "common/model/usage/cluster_report.h"

#include <string.h>

#include "common/base/scratch.h"
#include "common/model/usage/figure.h"
#include "common/ring/slot.h"

enum { NAMED_MAX = 3 }; /* a message names at most this many hosts, nodes or moves */

static bool is_set(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

static bool has_trouble(const json_t *report)
{
	return *figure_text_of(report, "trouble") != '\0';
}

static uint32_t count_of(const json_t *object, const char *key)
{
	const double n = figure_of(object, key);
	return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

static const char *plural(uint32_t count)
{
	return count == 1 ? "" : "s";
}

/* --- ranges of slots ----------------------------------------------------------------------- */

static uint32_t range_end(const json_t *range, size_t which)
{
	return (uint32_t)json_integer_value(json_array_get(range, which)) % SLOT_COUNT;
}

/* Format ranges as in "0-99, 200 and 7 more". `slot_count` is the total number of slots, including
 * those of ranges that were cut from the list. */
static json_t *ranges_text(const json_t *ranges, uint32_t slot_count)
{
	struct scratch text = { 0 };
	const json_t *range = NULL;
	uint32_t listed = 0;
	size_t i = 0;
	json_array_foreach (ranges, i, range) {
		const uint32_t first = range_end(range, 0), last = range_end(range, 1);
		scratch_printf(&text, "%s%u", i > 0 ? ", " : "", first);
		if (last != first) scratch_printf(&text, "-%u", last);
		listed += last - first + 1;
	}
	if (listed < slot_count) scratch_printf(&text, " and %u more", slot_count - listed);
	json_t *out = text.n > 0 ? json_stringn(text.p, text.n) : json_string("");
	scratch_fini(&text);
	return out;
}

const json_t *cluster_report_owner(const json_t *report, uint32_t slot)
{
	const json_t *shard = NULL, *range = NULL;
	size_t i = 0, k = 0;
	json_array_foreach (json_object_get(report, "shards"), i, shard)
		json_array_foreach (json_object_get(shard, "slot_ranges"), k, range)
			if (range_end(range, 0) <= slot && slot <= range_end(range, 1))
				return shard;
	return NULL;
}

/* --- words --------------------------------------------------------------------------------- */

/* Add lines about the report's "troubled_hosts". If `has_map` is true, name the hosts whose map may
 * be stale. Otherwise name the hosts that have no map at all. */
static void say_hosts(const json_t *report, bool has_map, json_t *lines)
{
	const json_t *host = NULL;
	uint32_t count = 0;
	size_t i = 0;
	json_array_foreach (json_object_get(report, "troubled_hosts"), i, host) {
		if (is_set(host, "has_map") != has_map || count++ >= NAMED_MAX) continue;
		json_array_append_new(
		    lines, json_sprintf("host %s has %s map of the Cluster's slots: %s",
					figure_text_of(host, "agent"), has_map ? "an old" : "no",
					figure_text_of(host, "trouble")));
	}
	if (count > NAMED_MAX)
		json_array_append_new(lines, json_sprintf("and %u more host%s", count - NAMED_MAX,
							  plural(count - NAMED_MAX)));
}

static void say_down(const json_t *report, json_t *lines)
{
	if (!is_set(report, "has_map") && has_trouble(report))
		json_array_append_new(lines,
				      json_sprintf("there is no map of the Cluster's slots: %s",
						   figure_text_of(report, "trouble")));
	if (is_set(report, "is_down"))
		json_array_append_new(
		    lines, json_string("the Cluster is down, and serves no key: its nodes "
				       "say cluster_state:fail"));
}

static void say_degraded(const json_t *report, json_t *lines)
{
	const uint32_t count = count_of(report, "slots_without_owner");
	const json_t *shard = NULL;
	size_t i = 0;
	if (!is_set(report, "has_map")) return;
	if (count > 0) {
		json_t *ranges =
		    ranges_text(json_object_get(report, "ranges_without_owner"), count);
		json_array_append_new(
		    lines,
		    json_sprintf("%u slot%s no owner (%s): requests for such keys fail until "
				 "the Cluster's own tools give each slot to a node",
				 count, count == 1 ? " has" : "s have", json_string_value(ranges)));
		json_decref(ranges);
	}
	json_array_foreach (json_object_get(report, "shards"), i, shard)
		if (is_set(shard, "has_failed"))
			json_array_append_new(
			    lines,
			    json_sprintf(
				"the primary %s has failed, and no replica has its %u slot%s yet",
				figure_text_of(shard, "server"), count_of(shard, "slots"),
				plural(count_of(shard, "slots"))));
	say_hosts(report, false, lines);
}

static void say_at_risk(const json_t *report, json_t *lines)
{
	if (!is_set(report, "has_map")) return;
	if (!has_trouble(report)) say_hosts(report, true, lines);
	else
		json_array_append_new(
		    lines, json_sprintf("the map of the Cluster's slots may be stale: %s",
					figure_text_of(report, "trouble")));
}

static void say_moving(const json_t *report, json_t *lines)
{
	const uint32_t count = count_of(report, "slots_moving");
	const json_t *move = NULL;
	struct scratch text = { 0 };
	size_t i = 0;
	if (count == 0) return;
	scratch_printf(&text, "%u slot%s moving", count, count == 1 ? " is" : "s are");
	json_array_foreach (json_object_get(report, "moves"), i, move)
		if (i < NAMED_MAX)
			scratch_printf(&text, "%s%u from %s to %s", i > 0 ? ", " : ": ",
				       count_of(move, "slot"), figure_text_of(move, "from"),
				       figure_text_of(move, "to"));
	if (count > NAMED_MAX) scratch_printf(&text, " and %u more", count - NAMED_MAX);
	json_array_append_new(lines, json_stringn(text.p, text.n));
	scratch_fini(&text);
}

static void say_warnings(const json_t *report, json_t *lines)
{
	const json_t *nodes = json_object_get(report, "failed_nodes"), *node = NULL;
	size_t i = 0;
	json_array_foreach (nodes, i, node)
		if (i < NAMED_MAX && json_is_string(node))
			json_array_append_new(lines, json_sprintf("warning: the node %s has failed",
								  json_string_value(node)));
	if (json_array_size(nodes) > NAMED_MAX)
		json_array_append_new(lines, json_sprintf("warning: %zu nodes have failed in all",
							  json_array_size(nodes)));
}

json_t *cluster_report_lines(const json_t *report, enum cluster_condition kind)
{
	json_t *lines = json_array();
	switch (kind) {
	case CLUSTER_DOWN: say_down(report, lines); break;
	case CLUSTER_DEGRADED: say_degraded(report, lines); break;
	case CLUSTER_AT_RISK: say_at_risk(report, lines); break;
	case CLUSTER_MOVING: say_moving(report, lines); break;
	case CLUSTER_WARNING: say_warnings(report, lines); break;
	}
	return lines;
}

json_t *cluster_report_sum(const json_t *report)
{
	const uint32_t shards = count_of(report, "shard_count");
	const uint32_t replicas = count_of(report, "replica_count");
	if (!is_set(report, "has_map"))
		return json_string("Redis Cluster: no proxy has reported its shards yet");
	return json_sprintf("Redis Cluster: %u shard%s, %u replica%s", shards, plural(shards),
			    replicas, plural(replicas));
}

/* --- shards as servers --------------------------------------------------------------------- */

static bool has_replica(const json_t *shard)
{
	const json_t *instance = NULL;
	size_t i = 0;
	json_array_foreach (json_object_get(shard, "copies"), i, instance)
		if (strcmp(figure_text_of(instance, "role"), "replica") == 0) return true;
	return false;
}

static json_t *server_of(const json_t *shard, json_t *traffic)
{
	const char *name = figure_text_of(shard, "server");
	const uint32_t slots = count_of(shard, "slots");
	const bool is_failing = is_set(shard, "has_failed") || is_set(traffic, "marked_down");
	json_t *ranges = json_object_get(shard, "slot_ranges");
	json_t *out =
	    json_pack("{s:s, s:n, s:n, s:s, s:s, s:i, s:f, s:n, s:O?}", "state",
		      is_failing ? "failing" : "up", "since", "why", "server", name, "address",
		      name, "weight", 1, "share_percent", 100.0 * slots / SLOT_COUNT,
		      "next_share_percent", "traffic", traffic);
	json_object_update_new(out, json_pack("{s:s, s:b, s:O?, s:I, s:O?, s:o}", "primary", name,
					      "protected", has_replica(shard), "copies",
					      json_object_get(shard, "copies"), "slots",
					      (json_int_t)slots, "slot_ranges", ranges, "slot_text",
					      ranges_text(ranges, slots)));
	return out;
}

json_t *cluster_report_servers(const json_t *report, const json_t *measured)
{
	json_t *out = json_array();
	const json_t *shard = NULL;
	size_t i = 0;
	json_array_foreach (json_object_get(report, "shards"), i, shard)
		json_array_append_new(
		    out,
		    server_of(shard, json_object_get(measured, figure_text_of(shard, "server"))));
	return out;
}

/* --- several reports ----------------------------------------------------------------------- */

/* Rank a report: a higher result means that the report is less trustworthy. */
static int distrust_of(const json_t *report)
{
	if (is_set(report, "has_map")) return has_trouble(report) ? 1 : 0;
	return has_trouble(report) ? 3 : 2;
}

static bool is_newer(const json_t *report, const json_t *than)
{
	return distrust_of(report) == distrust_of(than) &&
	       figure_of(report, "epoch") > figure_of(than, "epoch");
}

void cluster_reports_add(json_t *sum, json_t *reports)
{
	const char *pool = NULL;
	json_t *report = NULL;
	json_object_foreach (reports, pool, report) {
		const json_t *known = json_object_get(sum, pool);
		if (known == NULL || distrust_of(report) > distrust_of(known) ||
		    is_newer(report, known))
			json_object_set(sum, pool, report);
	}
}

json_t *cluster_report_of_hosts(const json_t *agents, const char *pool)
{
	json_t *best = NULL, *troubled = json_array();
	const json_t *agent = NULL;
	size_t i = 0;
	json_array_foreach (agents, i, agent) {
		json_t *report = json_object_get(json_object_get(agent, "clusters"), pool);
		if (!json_is_object(report)) continue;
		if (best == NULL || distrust_of(report) < distrust_of(best) ||
		    is_newer(report, best))
			best = report;
		if (has_trouble(report))
			json_array_append_new(troubled,
					      json_pack("{s:s, s:b, s:s}", "agent",
							figure_text_of(agent, "agent"), "has_map",
							is_set(report, "has_map"), "trouble",
							figure_text_of(report, "trouble")));
	}
	json_t *out = best != NULL ? json_copy(best) : json_object();
	if (best != NULL) json_object_set(out, "troubled_hosts", troubled);
	json_decref(troubled);
	return out;
}

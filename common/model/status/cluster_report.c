#include "common/model/status/cluster_report.h"

#include "common/model/pool/pool_text.h"
#include "common/ring/slot.h"

enum { NAMED_MAX = 3 }; /* a message names at most this many hosts, nodes or moves */

/* clang-format off */
#define SELF struct cluster_shard_report
static const struct schema cluster_shard_report_schema = SCHEMA(
	MEMBER(server), MEMBER(has_failed), MEMBER(slots, .is_figure = true), MEMBER(slot_ranges),
	MEMBER_LIST_OF(instances, instance_status, .key = "copies"));
#undef SELF

#define SELF struct slot_move
static const struct schema slot_move_schema = SCHEMA(MEMBER(slot), MEMBER(from), MEMBER(to));
#undef SELF

#define SELF struct troubled_host
const struct schema troubled_host_schema = SCHEMA(MEMBER(agent), MEMBER(has_map), MEMBER(trouble));
#undef SELF

#define SELF struct cluster_report
const struct schema cluster_report_schema = SCHEMA(
	MEMBER_DOCUMENT(document),
	MEMBER(has_map), MEMBER(is_down), MEMBER(epoch), MEMBER(trouble),
	MEMBER(slots_without_owner, .is_figure = true), MEMBER(ranges_without_owner),
	MEMBER(slots_moving, .is_figure = true), MEMBER_LIST_OF(moves, slot_move),
	MEMBER(failed_nodes),
	MEMBER(shard_count, .is_figure = true), MEMBER(replica_count, .is_figure = true),
	MEMBER_LIST_OF(shards, cluster_shard_report),
	MEMBER_LIST_OF(troubled_hosts, troubled_host));
#undef SELF
/* clang-format on */

/* --- several reports ----------------------------------------------------------------------- */

/* A higher result means that the report is less trustworthy. */
static int distrust_of(const struct cluster_report *r)
{
	return (r->has_map ? 0 : 2) + text_is_set(r->trouble);
}

static bool is_newer(const struct cluster_report *report, const struct cluster_report *than)
{
	return distrust_of(report) == distrust_of(than) && report->epoch > than->epoch;
}

bool cluster_report_is_better(const struct cluster_report *report,
			      const struct cluster_report *than)
{
	return distrust_of(report) < distrust_of(than) || is_newer(report, than);
}

void cluster_reports_add(json_t *sum, json_t *reports)
{
	struct arena a = { 0 };
	const char *pool = NULL;
	json_t *document = NULL;
	json_object_foreach (reports, pool, document) {
		struct cluster_report known = { 0 }, more = { 0 };
		READ_AS(cluster_report, &a, json_object_get(sum, pool), &known);
		READ_AS(cluster_report, &a, document, &more);
		if (known.document == NULL || distrust_of(&more) > distrust_of(&known) ||
		    is_newer(&more, &known))
			json_object_set(sum, pool, document);
	}
	arena_fini(&a);
}

struct cluster_report *cluster_report_with_seeds(struct arena *a, const json_t *document,
						 const struct pool_spec *pool)
{
	struct cluster_report *r = arena_new(a, struct cluster_report);
	json_t *whole = arena_hold(a, json_pack("{s:b}", "has_map", false)), *seeds = json_array();
	for (uint32_t i = 0; i < pool->server_count; i++)
		json_array_append_new(seeds, address_json(&pool->servers[i]));
	json_object_update(whole, (json_t *)document);
	json_object_set_new(whole, "seeds", seeds);
	READ_AS(cluster_report, a, whole, r);
	return r;
}

/* --- ranges of slots ----------------------------------------------------------------------- */

static uint32_t range_end(const json_t *range, size_t which)
{
	return (uint32_t)json_integer_value(json_array_get(range, which)) % SLOT_COUNT;
}

const char *slot_ranges_text(struct arena *a, const json_t *ranges, int64_t slot_count)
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
	if (listed < slot_count)
		scratch_printf(&text, " and %lld more", (long long)slot_count - listed);
	return arena_take(a, &text);
}

const struct cluster_shard_report *cluster_report_owner(const struct cluster_report *r,
							uint32_t slot)
{
	const json_t *range = NULL;
	size_t i = 0;
	array_each (shard, r->shards)
		json_array_foreach (shard->slot_ranges, i, range)
			if (range_end(range, 0) <= slot && slot <= range_end(range, 1))
				return shard;
	return NULL;
}

/* --- sentences ----------------------------------------------------------------------------- */

static const char *plural(long long count)
{
	return count == 1 ? "" : "s";
}

/* If `has_map` is true, name the hosts whose map may be stale. Otherwise name the hosts that have
 * no map at all. */
static void say_hosts(struct arena *a, const struct cluster_report *r, bool has_map,
		      struct texts *lines)
{
	long long count = 0;
	array_each (host, r->troubled_hosts)
		if (host->has_map == has_map && count++ < NAMED_MAX)
			texts_printf(a, lines, "host %s has %s map of the Cluster's slots: %s",
				     host->agent, has_map ? "an old" : "no", host->trouble);
	if (count > NAMED_MAX)
		texts_printf(a, lines, "and %lld more host%s", count - NAMED_MAX,
			     plural(count - NAMED_MAX));
}

void cluster_say_down(struct arena *a, const struct cluster_report *r, struct texts *lines)
{
	if (!r->has_map && text_is_set(r->trouble))
		texts_printf(a, lines, "there is no map of the Cluster's slots: %s", r->trouble);
	if (r->is_down)
		texts_add(
		    a, lines,
		    "the Cluster is down, and serves no key: its nodes say cluster_state:fail");
}

void cluster_say_degraded(struct arena *a, const struct cluster_report *r, struct texts *lines)
{
	const long long count = r->slots_without_owner;
	if (!r->has_map) return;
	if (count > 0)
		texts_printf(a, lines,
			     "%lld slot%s no owner (%s): requests for such keys fail until the "
			     "Cluster's own tools give each slot to a node",
			     count, count == 1 ? " has" : "s have",
			     slot_ranges_text(a, r->ranges_without_owner, count));
	array_each (shard, r->shards)
		if (shard->has_failed)
			texts_printf(
			    a, lines,
			    "the primary %s has failed, and no replica has its %lld slot%s yet",
			    shard->server, (long long)shard->slots, plural(shard->slots));
	say_hosts(a, r, false, lines);
}

void cluster_say_stale_map(struct arena *a, const struct cluster_report *r, struct texts *lines)
{
	if (!r->has_map) return;
	if (text_is_set(r->trouble))
		texts_printf(a, lines, "the map of the Cluster's slots may be stale: %s",
			     r->trouble);
	else say_hosts(a, r, true, lines);
}

void cluster_say_moving(struct arena *a, const struct cluster_report *r, struct texts *lines)
{
	const long long count = r->slots_moving;
	struct scratch text = { 0 };
	if (count == 0) return;
	scratch_printf(&text, "%lld slot%s moving", count, count == 1 ? " is" : "s are");
	for (size_t i = 0; i < r->moves.count && i < NAMED_MAX; i++) {
		const struct slot_move *move = &r->moves.items[i];
		scratch_printf(&text, "%s%lld from %s to %s", i > 0 ? ", " : ": ",
			       (long long)move->slot, move->from, move->to);
	}
	if (count > NAMED_MAX) scratch_printf(&text, " and %lld more", count - NAMED_MAX);
	texts_add(a, lines, arena_take(a, &text));
}

void cluster_say_failed_nodes(struct arena *a, const struct cluster_report *r, struct texts *lines)
{
	for (size_t i = 0; i < r->failed_nodes.count && i < NAMED_MAX; i++)
		texts_printf(a, lines, "the node %s has failed", r->failed_nodes.items[i]);
	if (r->failed_nodes.count > NAMED_MAX)
		texts_printf(a, lines, "%zu nodes have failed in all", r->failed_nodes.count);
}

const char *cluster_summary(struct arena *a, const struct cluster_report *r)
{
	if (!r->has_map) return "Redis Cluster: no proxy has reported its shards yet";
	return arena_printf(a, "Redis Cluster: %lld shard%s, %lld replica%s",
			    (long long)r->shard_count, plural(r->shard_count),
			    (long long)r->replica_count, plural(r->replica_count));
}

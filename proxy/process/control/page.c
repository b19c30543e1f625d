#include "proxy/process/control/page.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/model/pool/diagnosis.h"
#include "common/model/pool/origin.h"
#include "common/model/pool/pool_text.h"
#include "common/model/usage/cluster_report.h"
#include "common/model/usage/findings.h"
#include "common/model/usage/gutter_report.h"
#include "common/model/usage/slow_server.h"
#include "common/model/usage/usage.h"
#include "common/net/ctlmsg.h"
#include "proxy/process/cluster_status.h"
#include "proxy/process/control/notable_json.h"
#include "proxy/process/control/origins.h"
#include "proxy/process/control/usage_json.h"
#include "proxy/process/dns_warnings.h"
#include "proxy/process/fault_watch.h"
#include "proxy/process/publish.h"
#include "proxy/stats/faults.h"
#include "proxy/stats/slowness.h"

/* {"from": "proxy", "name", "version", "at_ms", "serial", "words", "status": {"pools"}, "servers"}:
 * the shape that the agent's page has, with what a proxy knows. */

/* The pool of this name in a list; NULL: it is not there. */
static const json_t *describe_find(const json_t *pools, const char *name)
{
	size_t i;
	const json_t *pool;
	json_array_foreach (pools, i, pool) {
		const char *is = json_string_value(json_object_get(pool, "pool"));
		if (is && strcmp(is, name) == 0) return pool;
	}
	return NULL;
}

static bool is_away(const struct pool_server *s)
{
	return stats_server_sum(s->stats, SERVER_away) > 0;
}

static const char *describe_state(const struct pool_server *s)
{
	if (s->spec->ejected) return "out";
	if (is_away(s)) return "failing";
	if (stats_server_sum(s->stats, SERVER_no_primary) > 0 || fault_watch_is_failing(s))
		return "failing";
	return stats_server_sum(s->stats, SERVER_tko_workers) > 0 ? "failing" : "up";
}

static json_t *describe_server(const struct pool_server *s, json_t *share, json_t *traffic)
{
	json_t *out = json_pack("{s:s, s:o, s:i, s:s, s:n, s:n, s:o, s:n, s:o}", "server",
				s->spec->ring_name, "address", address_json(s->spec), "weight",
				(int)s->spec->weight, "state", describe_state(s), "since", "why",
				"share_percent", share, "next_share_percent", "traffic",
				traffic ? json_incref(traffic) : json_null());
	if (!s->spec->ejected && fault_watch_is_failing(s)) {
		const struct fault_state *f = s->stats->faults;
		json_object_set_new(out, "since", json_integer((json_int_t)f->since_ms));
		json_object_set_new(out, "why", json_string(fault_description(f->fault)));
	} else if (!s->spec->ejected && is_away(s)) {
		json_object_set_new(out, "why", json_string(GUTTER_AWAY_TEXT));
	}
	const json_t *report = s->stats->copies;
	if (report == NULL) return out;
	json_object_set(out, "primary", json_object_get(report, "primary"));
	json_object_set(out, "term", json_object_get(report, "term"));
	json_object_set(out, "copies", json_object_get(report, "copies"));
	return out;
}

/* Add a line for each server that has no primary. True: there is one. */
static bool describe_no_primary(const struct server_pool *pool, json_t *lines)
{
	bool found = false;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *s = &pool->servers[i];
		const char *why = json_string_value(json_object_get(s->stats->copies, "why"));
		if (stats_server_sum(s->stats, SERVER_no_primary) == 0) continue;
		json_array_append_new(lines, json_sprintf("%s has no primary: %s",
							  s->spec->ring_name, why ? why : ""));
		found = true;
	}
	return found;
}

/* Add a line for each server that has a primary, and none of whose replicas is in step. */
static bool describe_no_replica(const struct server_pool *pool, json_t *lines)
{
	bool found = false;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *s = &pool->servers[i];
		if (s->spec->replicas.count == 0 ||
		    stats_server_sum(s->stats, SERVER_no_primary) > 0 ||
		    stats_server_sum(s->stats, SERVER_replicas_in_step) > 0)
			continue;
		json_array_append_new(
		    lines, json_sprintf("%s is not protected: this proxy sees no replica in sync",
					s->spec->ring_name));
		found = true;
	}
	return found;
}

/* The shards of a Redis Cluster. This proxy's own failures add to what the Cluster says. */
static json_t *describe_shards(const struct server_pool *pool, const json_t *cluster,
			       const json_t *measured)
{
	static const char *const keys[] = { "state", "since", "why" };
	json_t *list = cluster_report_servers(cluster, json_object_get(measured, "servers")),
	       *shard;
	size_t i;
	json_array_foreach (list, i, shard) {
		const struct server_spec *spec = pool_spec_server(
		    pool->spec, json_string_value(json_object_get(shard, "server")));
		const struct pool_server *s =
		    spec ? &pool->servers[spec - pool->spec->servers] : NULL;
		if (!s || strcmp(describe_state(s), "up") == 0) continue;
		json_t *own = describe_server(s, json_null(), NULL);
		for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++)
			json_object_set(shard, keys[k], json_object_get(own, keys[k]));
		json_decref(own);
	}
	return list;
}

/* `same`: the pool in the answer before, by the same snapshot; its shares still hold. NULL: compute
 * them. */
static json_t *describe_ring(const struct server_pool *pool, const json_t *measured,
			     const json_t *same)
{
	const json_t *before = json_object_get(same, "servers");
	json_t *list = json_array();
	bool random = pool->spec->distribution == RING_RANDOM;
	double *shares = same || random ? NULL : ring_shares(pool->ring, pool->spec->server_count);
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *s = &pool->servers[i];
		json_t *known = json_object_get(json_array_get(before, i), "share_percent");
		json_t *share = shares ? json_real(shares[i]) : known ? json_incref(known) : NULL;
		json_array_append_new(
		    list, describe_server(s, share ? share : json_null(),
					  json_object_get(json_object_get(measured, "servers"),
							  s->spec->ring_name)));
	}
	free(shares);
	return list;
}

/* `cluster`: the pool's report if it is a Redis Cluster, else NULL. */
static json_t *describe_servers(const struct server_pool *pool, const json_t *cluster,
				const json_t *traffic, const json_t *same)
{
	const json_t *measured = json_object_get(traffic, pool->spec->name);
	json_t *hits = json_object_get(measured, "hit_percent");
	json_t *list = cluster ? describe_shards(pool, cluster, measured)
			       : describe_ring(pool, measured, same);
	json_t *out =
	    json_pack("{s:s, s:O?, s:O?, s:o, s:o}", "pool", pool->spec->name, "requests_per_s",
		      json_object_get(measured, "requests_per_s"), "errors_per_s",
		      json_object_get(measured, "errors_per_s"), "hit_percent",
		      hits ? json_incref(hits) : json_null(), "servers", list);
	traffic_copy_figures(out, measured);
	return out;
}

static void describe_fault(const struct proxy *p, const struct server_pool *pool, json_t *fault,
			   json_t *lines)
{
	const char *name = json_string_value(json_object_get(fault, "server"));
	const struct server_spec *spec = name ? pool_spec_server(pool->spec, name) : NULL;
	const enum fault f = fault_by_name(json_string_value(json_object_get(fault, "error")));
	/* describe_no_primary() says it better, but has no advice for a refusal. */
	if (spec && !fault_is_refusal(f) &&
	    stats_server_sum(pool->servers[spec - pool->spec->servers].stats, SERVER_no_primary) >
		0)
		return;
	const enum diagnosis_source file =
	    p->config->dialect.hides_options ? DIAGNOSIS_OF_DYNOMITE : DIAGNOSIS_IN_FILE;
	json_t *copies = spec ? pool->servers[spec - pool->spec->servers].stats->copies : NULL;
	json_t *replicated = copies ? json_pack("{s:O}", name, copies) : NULL;
	json_t *origins = proxy_origins(p);
	const struct diagnosis_context scene = { .name = pool->spec->name,
						 .pool = pool->spec,
						 .next = pool->next ? pool->next->spec : NULL,
						 .source = p->pushed ? DIAGNOSIS_IN_TREE : file,
						 .servers =
						     origins_servers(origins, pool->spec->name),
						 .replicated = replicated };
	diagnosis_add(&scene, fault);
	json_decref(origins);
	json_decref(replicated);
	json_array_append_new(lines, fault_sentence(fault));
	json_array_append(lines, json_object_get(fault, "help"));
}

static json_t *unused_sentence(const struct proxy *p, const struct server_pool *pool,
			       const struct pool_server *s)
{
	if (!s->spec->ejected)
		return json_sprintf(
		    "%s does not answer: requests for its keys fail until it does. Start it again",
		    s->spec->ring_name);
	const bool was_auto_ejected = stats_server_sum(s->stats, SERVER_server_ejected_at) > 0;
	return json_sprintf("%s is out of the ring, %s", s->spec->ring_name,
			    ejection_outlook(pool->spec, !p->pushed, was_auto_ejected));
}

/* Add a line for each server in this state that has no line yet. Returns their number. */
static uint32_t describe_unused(const struct proxy *p, const struct server_pool *pool,
				const char *state, json_t *lines)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *s = &pool->servers[i];
		if (strcmp(describe_state(s), state) != 0 ||
		    stats_server_sum(s->stats, SERVER_no_primary) > 0 ||
		    (!s->spec->ejected && (fault_watch_is_failing(s) || is_away(s))))
			continue;
		json_array_append_new(lines, unused_sentence(p, pool, s));
		count++;
	}
	return count;
}

/* {"gutter", "lost_deletes"}, as in gutter_report.h. */
static json_t *describe_gutter(const struct proxy *p, const struct server_pool *pool)
{
	json_t *out = json_object();
	const uint64_t lost = stats_pool_sum(pool->stats, POOL_lost_deletes);
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *s = &pool->servers[i];
		const struct gutter_news news = {
			.server = s->spec->ring_name,
			.waiting_deletes = stats_server_sum(s->stats, SERVER_waiting_deletes),
			.is_away = is_away(s),
			.has_lost_deletes = stats_server_sum(s->stats, SERVER_keeps_old_values) > 0,
		};
		gutter_report_add(out, &news);
	}
	/* With an agent, the coordinator empties the server, and the loss is over. */
	if (lost > 0 && !p->pushed)
		json_object_set_new(out, "lost_deletes", json_integer((json_int_t)lost));
	return out;
}

/* Add the lines of this kind about the gutter. True: there is one. */
static bool add_gutter_lines(const json_t *gutter, enum gutter_condition kind, json_t *lines)
{
	json_t *more = gutter_report_lines(gutter, kind);
	const bool found = json_array_size(more) > 0;
	json_array_extend(lines, more);
	json_decref(more);
	return found;
}

/* The higher, the worse. A pool whose requests fail has RANK_FAILING and their share in per cent.
 */
enum { RANK_OK, RANK_NOTE, RANK_OUT, RANK_FAILING };

/* Add the lines about servers that fail or are out. Returns the rank. */
static int describe_failures(const struct proxy *p, const struct server_pool *pool,
			     const json_t *gutter, json_t *lines)
{
	json_t *report = fault_watch_pool(proxy_pools_file(p), pool), *fault;
	const int percent = (int)json_integer_value(json_object_get(report, "failed_percent"));
	const bool keys_fail = pool->spec->failover == FAILOVER_ERROR;
	size_t i;
	json_array_foreach (json_object_get(report, "faults"), i, fault)
		describe_fault(p, pool, fault, lines);
	json_decref(report);
	describe_unused(p, pool, "failing", lines);
	bool is_failing = json_array_size(lines) > 0;
	const bool has_away = add_gutter_lines(gutter, GUTTER_AWAY, lines);
	if (has_away) is_failing = percent > 0;
	const uint32_t out = describe_unused(p, pool, "out", lines);
	is_failing |= out > 0 && keys_fail;
	if (is_failing && percent > 0)
		json_array_append_new(lines, json_sprintf("%d %% of requests fail", percent));
	if (has_away && !is_failing) json_array_append_new(lines, json_string(GUTTER_SERVES_TEXT));
	return is_failing ? RANK_FAILING + percent : out > 0 || has_away ? RANK_OUT : RANK_OK;
}

/* Add lines if the pool is a rack that lacks writes, or differs. */
static bool describe_rack(const struct proxy *p, const struct server_pool *pool, json_t *lines)
{
	json_t *report = fault_watch_pool(proxy_pools_file(p), pool),
	       *more = fault_rack_sentences(report);
	const bool found = json_array_size(more) > 0;
	json_array_extend(lines, more);
	json_decref(more);
	json_decref(report);
	return found;
}

static void describe_warnings(const struct proxy *p, const struct server_pool *pool, json_t *lines)
{
	json_t *report = fault_watch_pool(proxy_pools_file(p), pool);
	json_t *sentences[] = { fault_hits_sentence(report), fault_slow_path_sentence(report) };
	for (size_t i = 0; i < sizeof(sentences) / sizeof(sentences[0]); i++) {
		if (sentences[i] == NULL) continue;
		json_array_append_new(lines,
				      json_sprintf("warning: %s", json_string_value(sentences[i])));
		json_decref(sentences[i]);
	}
	json_decref(report);
}

/* Add a line for each server that is much slower than its peers. */
static bool describe_slow(const struct server_pool *pool, json_t *lines)
{
	json_t *servers = slowness_of_pool(pool->stats), *slow = NULL;
	const char *name = NULL;
	const bool found = json_object_size(servers) > 0;
	json_object_foreach (servers, name, slow)
		json_array_append_new(lines, slow_server_sentence(name, slow));
	json_decref(servers);
	return found;
}

/* Add the lines of this kind about a Redis Cluster. True: there is one. */
static bool describe_cluster(const json_t *cluster, enum cluster_condition kind, json_t *lines)
{
	json_t *more = cluster_report_lines(cluster, kind);
	const bool found = json_array_size(more) > 0;
	json_array_extend(lines, more);
	json_decref(more);
	return found;
}

/* {"pool", "word", "color", "lines", "moved_percent", "rank"}. `cluster`: as above. */
static json_t *describe_story(const struct proxy *p, const struct server_pool *pool,
			      const json_t *cluster)
{
	const struct pool_spec *spec = pool->spec;
	json_t *lines = json_array(), *gutter = describe_gutter(p, pool);
	const bool is_down = cluster ? describe_cluster(cluster, CLUSTER_DOWN, lines)
				     : describe_no_primary(pool, lines);
	describe_cluster(cluster, CLUSTER_DEGRADED, lines);
	int rank = describe_failures(p, pool, gutter, lines);
	const char *word = is_down ? "DOWN" : rank > RANK_OK ? "DEGRADED" : NULL;
	if (add_gutter_lines(gutter, GUTTER_AT_RISK, lines) && !word) word = "AT RISK";
	if (spec->transition) {
		if (!word) word = "MOVING";
		json_array_append_new(lines, json_string("keys are moving; the agent's page and "
							 "twinringctl status say how far"));
	}
	if (describe_rack(p, pool, lines) && !word) word = "AT RISK";
	if (!cluster && describe_no_replica(pool, lines) && !word) word = "AT RISK";
	if (describe_cluster(cluster, CLUSTER_AT_RISK, lines) && !word) word = "AT RISK";
	if (describe_cluster(cluster, CLUSTER_MOVING, lines) && !word) word = "MOVING";
	if (describe_slow(pool, lines) && !word) word = "SLOW";
	if (word && rank == RANK_OK) rank = RANK_NOTE;
	if (!word && cluster) json_array_append_new(lines, cluster_report_sum(cluster));
	else if (!word)
		json_array_append_new(lines, json_sprintf("%u server%s", spec->server_count,
							  spec->server_count == 1 ? "" : "s"));
	add_gutter_lines(gutter, GUTTER_WARNING, lines);
	json_decref(gutter);
	describe_warnings(p, pool, lines);
	describe_cluster(cluster, CLUSTER_WARNING, lines);
	const char *color = rank > RANK_NOTE ? "red" : rank > RANK_OK ? "yellow" : "green";
	return json_pack("{s:s, s:s, s:s, s:o, s:n, s:i}", "pool", spec->name, "word",
			 word ? word : "OK", "color", color, "lines", lines, "moved_percent",
			 "rank", rank);
}

static void describe_dns(const struct proxy *p, json_t *texts)
{
	json_t *warnings = dns_warnings(p), *text;
	const char *pool;
	json_object_foreach (warnings, pool, text)
		json_array_append_new(texts,
				      json_sprintf("pool %s: %s", pool, json_string_value(text)));
	json_decref(warnings);
}

/* What is wrong with the process itself. */
static json_t *describe_troubles(const struct proxy *p)
{
	json_t *out = json_array();
	if (p->process.draining)
		json_array_append_new(out, json_string("this proxy is shutting down"));
	if (proxy_is_fenced(p))
		json_array_append_new(out, json_string("the topology may be out of date, so some "
						       "requests are refused: check the agent"));
	if (!p->process.config_ok)
		json_array_append_new(out, json_string("the configuration was refused, and the "
						       "previous one stays active: see the log"));
	describe_dns(p, out);
	if (p->no_pool[0]) json_array_append_new(out, json_string(p->no_pool));
	json_t *warning = p->snapshot ? snapshot_cluster_warning(p->snapshot) : NULL;
	if (warning) json_array_append_new(out, warning);
	if (p->unsaved[0])
		json_array_append_new(
		    out,
		    json_sprintf("the topology is not saved for the next start: %s", p->unsaved));
	return out;
}

/* As report_words() of the agent. */
static json_t *describe_words(const struct proxy *p, json_t *stories)
{
	json_t *troubles = describe_troubles(p), *text = NULL;
	const char *color = json_array_size(troubles) > 0 ? "yellow" : "green";
	const char *word = json_array_size(troubles) > 0 ? "ATTENTION" : "OK";
	size_t i, count = json_array_size(stories);
	const json_t *story, *worst = NULL;
	json_int_t worst_rank = RANK_OK;
	json_t *sum = json_sprintf("%zu pool%s", count, count == 1 ? "" : "s");
	json_array_foreach (stories, i, story) {
		const json_int_t rank = json_integer_value(json_object_get(story, "rank"));
		if (rank <= worst_rank) continue;
		worst = story;
		worst_rank = rank;
	}
	if (worst) {
		color = json_string_value(json_object_get(worst, "color"));
		word = json_string_value(json_object_get(worst, "word"));
		text = json_sprintf(
		    "%s: %s", json_string_value(json_object_get(worst, "pool")),
		    json_string_value(json_array_get(json_object_get(worst, "lines"), 0)));
	}
	if (!text && json_array_size(troubles) > 0) text = json_copy(json_array_get(troubles, 0));
	if (!text) text = json_sprintf("%s, all servers answer", json_string_value(sum));
	return json_pack("{s:s, s:s, s:o, s:o, s:o, s:o}", "word", word, "color", color, "text",
			 text, "pools", stories, "hosts", troubles, "sum", sum);
}

/* Slow requests or hot keys for the page, which has no password. Takes `list`. */
static json_t *describe_keys(const struct proxy *p, json_t *list)
{
	size_t i;
	json_t *item;
	if (p->config->proxy.page_keys) return list;
	json_array_foreach (list, i, item)
		json_object_set_new(item, "key", json_string("(hidden)"));
	return list;
}

json_t *proxy_describe(void *ctx, const json_t *traffic, const json_t *last)
{
	const struct proxy *p = ctx;
	const struct snapshot *s = p->snapshot;
	json_t *stories = json_array(), *servers = json_array(), *pools = json_array();
	json_t *origins = proxy_origins(p);
	/* There is none while the proxy starts. */
	json_int_t serial = s ? (json_int_t)s->serial : 0;
	bool same = json_integer_value(json_object_get(last, "serial")) == serial;
	const json_t *before = same ? json_object_get(last, "servers") : NULL;
	for (uint32_t i = 0; s && i < s->topology->pool_count; i++) {
		const struct server_pool *pool = s->pools[i];
		const char *name = pool->spec->name;
		json_t *cluster = cluster_status_of(p, pool->spec);
		json_t *story = describe_story(p, pool, cluster);
		json_t *listed =
		    describe_servers(pool, cluster, traffic, describe_find(before, name));
		json_t *status = json_pack("{s:s, s:i, s:o*}", "pool", name, "servers",
					   (int)pool->spec->server_count, "cluster", cluster);
		json_object_update_new(status, describe_gutter(p, pool));
		origins_add_to(origins, name, status);
		origin_explain_lines(status, json_object_get(story, "lines"));
		origin_name_servers(status, json_object_get(listed, "servers"));
		json_array_append_new(stories, story);
		json_array_append_new(servers, listed);
		json_array_append_new(pools, status);
	}
	json_decref(origins);
	json_t *usage = usage_json(p);
	if (!p->config->proxy.page_keys) usage_hide_keys(usage);
	return json_pack("{s:s, s:s, s:s, s:I, s:I, s:o, s:{s:o}, s:o, s:o, s:o, s:o, s:o}", "from",
			 "proxy", "name", p->client_name, "version", TWINRING_VERSION, "at_ms",
			 (json_int_t)(clock_wall_us() / 1000), "serial", serial, "words",
			 describe_words(p, stories), "status", "pools", pools, "servers", servers,
			 "slow", describe_keys(p, slow_json(s)), "hot",
			 describe_keys(p, hot_json(p)), "findings", findings_of(usage), "usage",
			 usage);
}

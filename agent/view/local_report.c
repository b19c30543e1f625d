#include "agent/view/local_report.h"

#include "agent/view/cluster_view.h"
#include "agent/view/cost.h"
#include "agent/view/fault_list.h"
#include "agent/view/local_proxies.h"
#include "agent/view/out.h"
#include "agent/view/pool_faults.h"
#include "agent/view/pool_gutter.h"
#include "agent/view/pool_slowness.h"
#include "agent/view/server_list.h"
#include "agent/view/status_text.h"
#include "common/model/pool/fault.h"
#include "common/model/pool/origin.h"
#include "common/model/pool/pool_text.h"
#include "common/model/topology_message.h"
#include "common/model/usage/cluster_report.h"
#include "common/model/usage/slow_server.h"

/* Ask all proxies for their faults, and merge the answers into {"faults": {POOL: REPORT},
 * "dns_warnings": {POOL: TEXT}, "slow_servers", "clusters"}. The result also has "origins": {SOCKET
 * PATH: {POOL: ORIGIN}}, which is not merged across proxies. An origin says whether a pool's
 * servers come from DNS, and whether Helm manages it (origin.h). */
static json_t *read_faults(const struct local_question *q)
{
	struct err_at ignored;
	json_t *answers = proxies_ask(q->paths, "faults", q->timeout_ms, &ignored);
	json_t *sum = json_object(), *dns = json_object(), *answer = NULL;
	json_t *slow = json_object(), *clusters = json_object(), *origins = json_object();
	const char *path = NULL;
	json_object_foreach (answers, path, answer) {
		slow_pools_add(slow, json_object_get(answer, "slow_servers"), "");
		cluster_reports_add(clusters, json_object_get(answer, "clusters"));
		fault_reports_add(sum, json_object_get(answer, "faults"), SIZE_MAX);
		json_object_update(dns, json_object_get(answer, "dns_warnings"));
		json_object_set(origins, path, json_object_get(answer, "origins"));
	}
	json_decref(answers);
	return json_pack("{s:o, s:o, s:o, s:o, s:o}", "faults", sum, "dns_warnings", dns,
			 "slow_servers", slow, "clusters", clusters, "origins", origins);
}

static json_t *ejection_json(const struct pool_spec *pool, const struct server_spec *s,
			     const json_t *traffic, bool is_from_file)
{
	const json_int_t since_us = out_integer(traffic, "ejected_at_us");
	return json_pack("{s:s, s:o, s:I, s:s, s:s, s:b}", "server", s->ring_name, "address",
			 address_json(s), "since", since_us / 1000, "outlook",
			 ejection_outlook(pool, is_from_file, since_us > 0), "meanwhile",
			 tell_keys_meanwhile(pool), "keys_fail", pool->failover == FAILOVER_ERROR);
}

/* If the proxies have marked the server down, add it to `faults`. The server is then reported as
 * failing even while no client asks for its keys. Takes ownership of `address`. */
static void add_marked_down(const char *server, json_t *address, const json_t *traffic,
			    json_t *faults)
{
	const json_t *own = json_object_get(json_object_get(traffic, "servers"), server);
	if (json_is_true(json_object_get(own, "marked_down")) &&
	    fault_list_find(faults, server) == NULL)
		json_array_append_new(faults, json_pack("{s:s, s:O, s:s, s:n}", "server", server,
							"address", address, "error",
							fault_name(FAULT_UNREACHABLE), "since"));
	json_decref(address);
}

static void mark_new_addresses(const struct pool_spec *pool, const json_t *faults)
{
	json_t *fault = NULL;
	size_t i = 0;
	json_array_foreach (faults, i, fault) {
		const struct server_spec *s = pool_spec_server(pool, out_string(fault, "server"));
		json_t *address = s != NULL ? address_json(s) : NULL;
		if (s != NULL && !json_equal(address, json_object_get(fault, "address")))
			json_object_set_new(fault, "is_new_address", json_true());
		json_decref(address);
	}
}

static json_t *transition_json(const struct pool_spec *pool)
{
	if (pool->transition == NULL) return json_null();
	return json_pack("{s:s, s:o}", "phase", phase_name(pool->transition->rules.phases[0]),
			 "change", compare_servers(pool, pool->transition->next));
}

/* Returns {SERVER: REPORT} for the servers with replicas, as this host's proxies see them. */
static json_t *copies_of(const struct pool_spec *pool, const json_t *traffic)
{
	json_t *out = json_object();
	for (uint32_t i = 0; !pool_is_cluster(pool) && i < pool->server_count; i++) {
		const char *name = pool->servers[i].ring_name;
		json_t *own = json_object_get(json_object_get(traffic, "servers"), name);
		if (json_object_get(own, "primary") != NULL) json_object_set(out, name, own);
	}
	return out;
}

/* `told` is the result of read_faults(). `t` is one proxy's topology. `origins` is that proxy's
 * entry in the "origins" of `told`, or NULL. */
static json_t *pool_json(const struct topology *t, const struct pool_spec *pool, const json_t *told,
			 const json_t *origins, const json_t *traffic)
{
	const json_t *report = json_object_get(json_object_get(told, "faults"), pool->name), *shard;
	json_t *cluster = json_object_get(json_object_get(told, "clusters"), pool->name);
	size_t k;
	json_t *ejected = json_array(), *faults = json_object_get(report, "faults");
	const bool is_from_file = t->lineage == NULL || t->lineage[0] == '\0';
	const json_int_t percent = out_integer(report, "failed_percent");
	faults = faults != NULL ? json_deep_copy(faults) : json_array();
	mark_new_addresses(pool, faults);
	json_array_foreach (json_object_get(cluster, "shards"), k, shard)
		add_marked_down(out_string(shard, "server"),
				json_string(out_string(shard, "server")), traffic, faults);
	for (uint32_t i = 0; !pool_is_cluster(pool) && i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		const json_t *own =
		    json_object_get(json_object_get(traffic, "servers"), s->ring_name);
		if (s->ejected)
			json_array_append_new(ejected, ejection_json(pool, s, own, is_from_file));
		else add_marked_down(s->ring_name, address_json(s), traffic, faults);
	}
	json_t *replicated = copies_of(pool, traffic);
	const struct diagnosis_context scene = {
		.name = pool->name,
		.pool = pool,
		.next = pool->transition != NULL ? pool->transition->next : NULL,
		.source = is_from_file ? DIAGNOSIS_IN_FILE : DIAGNOSIS_IN_TREE,
		.servers = origins_servers(origins, pool->name),
		.replicated = replicated,
	};
	json_t *out = json_pack(
	    "{s:s, s:s, s:b, s:i, s:o, s:o, s:o, s:o}", "pool", pool->name, "state",
	    pool->transition != NULL ? "moving" : "ok", "from_file", is_from_file, "servers",
	    (int)pool->server_count, "ejected", ejected, "faults", faults, "failed_percent",
	    percent > 0 ? json_integer(percent) : json_null(), "transition", transition_json(pool));
	if (pool_is_cluster(pool)) cluster_view_add(pool, cluster, out);
	origins_add_to(origins, pool->name, out);
	pool_gutter_add_local(pool, traffic, out);
	fault_rack_add(out, report);
	fault_warnings_add(out, report, NULL);
	pool_faults_diagnose(&scene, out);
	json_decref(replicated);
	json_object_set_new(out, "health", pool_health(out, 0));
	return out;
}

/* Add the pools of one proxy's topology to `doc`. `seen` has the names of the pools that `doc`
 * already has; they are skipped. */
static void add_pools(const struct local_question *q, const struct topology *t,
		      const json_t *faults, const json_t *origins, json_t *seen, json_t *doc)
{
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const struct pool_spec *spec = &t->pools[i];
		if (q->pool != NULL && strcmp(q->pool, spec->name) != 0) continue;
		if (json_object_get(seen, spec->name) != NULL) continue;
		json_object_set_new(seen, spec->name, json_true());
		json_t *pool =
		    pool_json(t, spec, faults, origins, json_object_get(q->traffic, spec->name));
		json_t *dns = json_object_get(json_object_get(faults, "dns_warnings"), spec->name);
		if (dns != NULL) json_object_set_new(pool, "warnings", json_pack("[O]", dns));
		pool_slowness_add(pool, faults, "");
		json_array_append_new(json_object_get(doc, "pools"), pool);
		json_array_append_new(json_object_get(doc, "servers"),
				      servers_of_proxy(spec, q->traffic, pool));
	}
}

json_t *local_report(const struct local_question *q)
{
	struct err_at ignored;
	json_t *answers = proxies_ask(q->paths, "topology.show", q->timeout_ms, &ignored);
	json_t *faults = read_faults(q), *seen = json_object(), *answer = NULL;
	json_t *doc = json_pack("{s:i, s:[], s:[]}", "local_proxies",
				(int)json_object_size(answers), "pools", "servers");
	const char *path = NULL;
	json_object_foreach (answers, path, answer) {
		struct topology *t = NULL;
		if (topology_from_json(answer, &t, &ignored) != ERR_NONE) continue;
		add_pools(q, t, faults, json_object_get(json_object_get(faults, "origins"), path),
			  seen, doc);
		topology_free(&t);
	}
	json_decref(seen);
	json_decref(faults);
	json_decref(answers);
	return doc;
}

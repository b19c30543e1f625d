#include "agent/view/local_report.h"

#include "agent/view/local_proxies.h"
#include "common/model/status/fleet_verdict.h"
#include "common/model/status/proxy_status.h"
#include "common/model/topology_message.h"

struct local_proxy {
	struct topology *topology;
	struct proxy_report report;
};

struct local_proxy_list {
	struct local_proxy *items;
	size_t count;
};

static struct local_proxy_list ask_proxies(const struct local_question *q, struct fleet_status *f)
{
	struct arena *a = &f->arena;
	struct err_at ignored;
	struct local_proxy_list out = { 0 };
	json_t *topologies = proxies_ask(q->paths, "topology.show", q->timeout_ms, &ignored);
	json_t *reports = proxies_ask(q->paths, "faults", q->timeout_ms, &ignored), *answer = NULL;
	const char *path = NULL;
	f->local_proxies = (int64_t)json_object_size(topologies);
	json_object_foreach (topologies, path, answer) {
		struct local_proxy proxy = { 0 };
		READ_AS(proxy_report, a, json_object_get(reports, path), &proxy.report);
		array_each (text, proxy.report.problems)
			texts_printf(a, &f->proxy_problems, "%s%s%s",
				     f->local_proxies > 1 ? path : "",
				     f->local_proxies > 1 ? ": " : "", *text);
		if (topology_from_json(answer, &proxy.topology, &ignored) == ERR_NONE)
			*array_add(a, &out) = proxy;
	}
	json_decref(reports);
	json_decref(topologies);
	return out;
}

struct server_lists local_report(const struct local_question *q, struct fleet_status *out)
{
	*out = (struct fleet_status){ .is_from_proxies = true, .store_problem = q->store_problem };
	struct arena *a = &out->arena;
	const struct local_proxy_list proxies = ask_proxies(q, out);
	struct proxy_sources from = { .traffic = q->traffic };
	struct server_lists lists = { 0 };
	struct {
		struct server_sources *items;
		size_t count;
	} rings = { 0 };
	array_each (proxy, proxies) *array_add(a, &from.all) = proxy->report;
	array_each (proxy, proxies) {
		from.topology = proxy->topology;
		from.own = &proxy->report;
		for (uint32_t i = 0; i < proxy->topology->pool_count; i++) {
			const struct pool_spec *pool = &proxy->topology->pools[i];
			if ((q->pool != NULL && !text_eq(q->pool, pool->name)) ||
			    array_find(out->pools, pool->name) != NULL)
				continue;
			proxy_status_add_pool(out, &from, pool);
			*array_add(a, &rings) = (struct server_sources){
				.now = pool,
				.next = pool->transition != NULL ? pool->transition->next : NULL,
				.traffic = q->traffic,
			};
		}
	}
	fleet_judge(out);
	for (size_t i = 0; i < rings.count; i++)
		*array_add(a, &lists) = server_list_of(a, &out->pools.items[i], &rings.items[i]);
	array_each (proxy, proxies) topology_free(&proxy->topology);
	return lists;
}

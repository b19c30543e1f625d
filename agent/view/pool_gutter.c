#include "agent/view/pool_gutter.h"

#include "agent/view/out.h"
#include "agent/view/pool_faults.h"
#include "common/model/usage/figure.h"
#include "common/model/usage/gutter_report.h"

static bool is_live(const json_t *agents, const char *name)
{
	const json_t *agent = NULL;
	size_t i = 0;
	json_array_foreach (agents, i, agent)
		if (strcmp(out_string(agent, "agent"), name) == 0)
			return json_is_true(json_object_get(agent, "live"));
	return false;
}

/* True if the server owns its keys. While an ejection is `held`, no other server may take over the
 * ejected server's keys, so the ejected server still owns them. */
static bool has_keys(const struct pool_view *v, const struct server_spec *s)
{
	const struct ejection *e = pool_state_ejection(&v->state, s->ring_name);
	return e == NULL || e->held;
}

void pool_gutter_add_hosts(const struct pool_view *v, const json_t *reports, const json_t *agents,
			   json_t *pool)
{
	const uint32_t host_count =
	    json_array_size(reports) > 0 ? pool_host_count(agents, v->name) : 0;
	const json_t *report = NULL;
	size_t i = 0;
	json_array_foreach (reports, i, report) {
		const char *node = out_string(report, "server"),
			   *host = out_string(report, "agent");
		const struct server_spec *s = pool_server_of_node(view_pool(v), node);
		/* `s` is NULL if the server has left the ring. Deletes may still be pending for
		 * such a server. */
		const struct gutter_news news = {
			.server = s != NULL ? s->ring_name : node,
			.host = host,
			.host_count = host_count,
			.since_ms = (uint64_t)figure_of(report, "since"),
			.waiting_deletes = (uint64_t)figure_of(report, "notes"),
			.is_away = json_is_true(json_object_get(report, "away")) && s != NULL &&
				   has_keys(v, s) && is_live(agents, host),
			.has_lost_deletes = json_is_true(json_object_get(report, "lost")),
			.is_cut_off = json_is_true(json_object_get(report, "cut_off")),
			.requests_fail = json_is_true(json_object_get(report, "requests_fail")),
		};
		gutter_report_add(pool, &news);
	}
}

void pool_gutter_add_local(const struct pool_spec *spec, const json_t *traffic, json_t *pool)
{
	for (uint32_t i = 0; i < spec->server_count; i++) {
		const struct server_spec *s = &spec->servers[i];
		const json_t *own =
		    json_object_get(json_object_get(traffic, "servers"), s->ring_name);
		const struct gutter_news news = {
			.server = s->ring_name,
			.waiting_deletes = (uint64_t)figure_of(own, "waiting_deletes"),
			.is_away = json_is_true(json_object_get(own, "away")),
			.has_lost_deletes = json_is_true(json_object_get(own, "keeps_old_values")),
		};
		gutter_report_add(pool, &news);
	}
	/* Report lost deletes only for a proxy without an agent. With an agent, the coordinator
	 * flushes the server, which removes the stale values. */
	if (json_is_true(json_object_get(pool, "from_file")) &&
	    figure_of(traffic, "lost_deletes") > 0)
		json_object_set(pool, "lost_deletes", json_object_get(traffic, "lost_deletes"));
}

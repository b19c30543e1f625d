#include "agent/notify/replica_metrics.h"

#include "common/net/http_pages.h"

/* One server in a pool's report. */
struct reported_server {
	const char *pool, *name;
	const json_t *report;
};

struct replica_family {
	const char *name, *labels, *help;
	/* the JSON member that has the value, in the report of a server or of an instance */
	const char *key;
	void (*render)(const struct replica_family *f, const struct reported_server *s,
		       struct scratch *out);
};

static const char *text_of(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));
	return text != NULL ? text : "";
}

static void render_flag(const struct replica_family *f, const struct reported_server *s,
			struct scratch *out)
{
	const json_t *value = json_object_get(s->report, f->key);
	prom_series(out, f->name, "", "pool", s->pool, "server", s->name, NULL);
	prom_value(out, json_is_true(value) || json_is_string(value));
}

static void render_roles(const struct replica_family *f, const struct reported_server *s,
			 struct scratch *out)
{
	const json_t *instance;
	size_t i;
	json_array_foreach (json_object_get(s->report, "copies"), i, instance) {
		prom_series(out, f->name, "", "pool", s->pool, "server", s->name, "address",
			    text_of(instance, "address"), "rack", text_of(instance, "rack"), "role",
			    text_of(instance, f->key), NULL);
		prom_value(out, 1);
	}
}

static void render_lags(const struct replica_family *f, const struct reported_server *s,
			struct scratch *out)
{
	const json_t *instance;
	size_t i;
	json_array_foreach (json_object_get(s->report, "copies"), i, instance) {
		const json_t *lag = json_object_get(instance, f->key);
		if (!json_is_integer(lag)) continue;
		prom_series(out, f->name, "", "pool", s->pool, "server", s->name, "address",
			    text_of(instance, "address"), "rack", text_of(instance, "rack"), NULL);
		prom_value(out, (uint64_t)json_integer_value(lag));
	}
}

static const struct replica_family families[] = {
	{ "twinring_agent_server_protected", "pool, server",
	  "1 while the primary could fail without losing an acknowledged write", "protected",
	  render_flag },
	{ "twinring_agent_server_has_primary", "pool, server", "1 while an instance takes writes",
	  "primary", render_flag },
	{ "twinring_agent_server_needs_operator", "pool, server",
	  "1 while the server has no primary, and only an operator can promote a replica",
	  "needs_operator", render_flag },
	{ "twinring_agent_copy", "pool, server, address, rack, role",
	  "1 for each instance. role is primary, replica, syncing or away (unreachable)", "role",
	  render_roles },
	{ "twinring_agent_copy_lag_bytes", "pool, server, address, rack",
	  "replication lag of this instance. Absent while unknown", "lag_bytes", render_lags },
};

enum { FAMILIES = sizeof(families) / sizeof(families[0]) };

static void render_family(const struct replica_family *f, json_t *pools, struct scratch *out)
{
	struct reported_server s;
	json_t *servers;
	prom_head(out, f->name, "gauge", f->help);
	json_object_foreach (pools, s.pool, servers)
		json_object_foreach (servers, s.name, s.report) f->render(f, &s, out);
}

void replica_metrics_render(json_t *pools, struct scratch *out)
{
	for (size_t i = 0; i < FAMILIES && json_object_size(pools) > 0; i++)
		render_family(&families[i], pools, out);
}

void replica_metrics_document(struct scratch *out)
{
	scratch_printf(out, "\n"
			    "## Per server with replicas, only from the coordinator\n\n"
			    "These exist only with `promoted_by: agent` or `operator`.\n\n"
			    "| name | labels | meaning |\n"
			    "|---|---|---|\n");
	for (const struct replica_family *f = families; f < families + FAMILIES; f++)
		scratch_printf(out, "| `%s` | %s | %s |\n", f->name, f->labels, f->help);
}

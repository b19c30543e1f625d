#include "agent/ctl/sentinel/masters.h"

#include "agent/view/redis_query.h"
#include "common/client/sentinel_probe.h"
#include "common/model/pool/replication.h"

static const char *field(struct arena *a, struct slice description, const char *name)
{
	const struct slice text = resp_text(resp_member(description, slice_of(name)));
	char *copy = (char *)arena_printf(a, "%.*s", (int)text.n, text.p != NULL ? text.p : "");
	text_make_valid(copy);
	return copy;
}

static struct named_master master_of(struct arena *a, const char *sentinel,
				     struct slice description)
{
	const char *flags = field(a, description, "flags"), *ip = field(a, description, "ip");
	const char *port = field(a, description, "port");
	return (struct named_master){
		.name = field(a, description, "name"),
		.sentinel = sentinel,
		.address = arena_printf(a, strchr(ip, ':') != NULL ? "[%s]:%s" : "%s:%s", ip, port),
		.process = field(a, description, "runid"),
		.pool = field(a, description, SENTINEL_POOL_FIELD),
		.is_down = strstr(flags, "s_down") != NULL || strstr(flags, "disconnected") != NULL,
	};
}

bool masters_ask(struct arena *a, struct exchanges sentinels, struct named_masters *out)
{
	array_each (e, sentinels) exchange_add(e, "SENTINEL", "MASTERS");
	if (!exchanges_run(sentinels)) return false;
	array_each (e, sentinels) {
		if (exchange_is_refused(e, "SENTINEL MASTERS")) return false;
		for (struct slice rest = resp_elements(exchange_reply(e)); rest.n > 0;)
			*array_add(a, out) = master_of(a, e->address, resp_next_value(&rest));
	}
	return true;
}

/* Compare run_ids, because the spec may have a host name where Sentinel has an IP address. */
static bool has_process(const struct pool_spec *pool, const struct server_spec *server,
			const char *process)
{
	struct redis_query queries[INSTANCES_MAX] = { 0 };
	const uint32_t count = server_instance_count(server);
	bool has = false;
	for (uint32_t i = 0; i < count; i++) {
		queries[i].server = server;
		queries[i].endpoint = server_instance_at(server, i).endpoint;
	}
	redis_query_all(pool, queries, count);
	for (uint32_t i = 0; i < count; i++) {
		const struct endpoint *e = &queries[i].endpoint;
		if (queries[i].info == NULL)
			ctl_say("%s: %s:%u does not answer: %s", pool->name, e->host, e->port,
				queries[i].why);
		else has |= text_eq(queries[i].role.process, process);
		redis_query_fini(&queries[i]);
	}
	return has;
}

const char *masters_find_pool(const struct named_master *m, const struct pool_views *views)
{
	array_each (v, *views) {
		const struct pool_spec *pool = view_pool(v);
		if (pool == NULL || pool->protocol != PROTOCOL_REDIS) continue;
		const struct server_spec *server = pool_spec_server(pool, m->name);
		if (text_is_set(m->pool) ? text_eq(m->pool, v->name)
					 : server != NULL && has_process(pool, server, m->process))
			return v->name;
	}
	return NULL;
}

static bool sentinel_leads_to(struct named_masters masters, const char *sentinel, const char *pool)
{
	bool has_pool = false;
	array_each (m, masters) {
		if (m->sentinel != sentinel) continue;
		if (!text_is_set(m->pool)) {
			ctl_say("%s is still a Sentinel, which sends clients to %s", sentinel,
				m->address);
			return false;
		}
		if (!text_eq(m->pool, pool)) continue;
		if (m->is_down) {
			ctl_say("%s announces %s at %s, which does not answer", sentinel, m->name,
				m->address);
			return false;
		}
		has_pool = true;
	}
	if (!has_pool) ctl_say("%s has no master for the pool %s", sentinel, pool);
	return has_pool;
}

bool masters_lead_to(struct named_masters masters, struct exchanges sentinels, const char *pool)
{
	bool all_do = true;
	array_each (e, sentinels) all_do &= sentinel_leads_to(masters, e->address, pool);
	return all_do;
}

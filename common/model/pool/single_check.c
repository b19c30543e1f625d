#include "common/model/pool/single_check.h"

#include <stdio.h>

#include "common/model/document/report.h"
#include "common/model/pool/replication.h"

struct single_rule {
	const char *key;
	bool is_broken;
	const char *why;
};

static bool has_prefix(const struct pool_spec *p)
{
	for (uint32_t i = 0; i < p->database_count; i++)
		if (p->databases[i].prefix != NULL) return true;
	return false;
}

void pool_check_single(const struct pool_spec *p, const struct node *at, struct report *r)
{
	const struct single_rule rules[] = {
		{ "distribution", p->protocol != PROTOCOL_REDIS, "it must be a Redis pool" },
		{ "servers", p->server_count > 1,
		  "it must have one server; list its other instances under "
		  "'replicas'. " SINGLE_SERVER_ADVICE },
		{ "dns", at != NULL && at->kind == NODE_MAP && node_get(at, "dns") != NULL,
		  "DNS could name another server; remove 'dns'. " SINGLE_SERVER_ADVICE },
		{ "gutter_ms", p->gutter_ms > 0,
		  "no other server can take its keys; remove 'gutter_ms'" },
		{ "auto_eject_hosts", p->auto_eject_hosts,
		  "no other server can take its keys; remove 'auto_eject_hosts'" },
		{ "failover", p->failover == FAILOVER_POOL,
		  "no other pool can take its keys; remove 'failover'" },
		{ "local_cache", p->local_cache.memory_bytes > 0,
		  "a local cache knows only one database; remove 'local_cache'" },
		{ "databases", has_prefix(p),
		  "clients select the server's own databases, so 'databases' can only name pools" },
		{ "redis_db", p->redis_db != 0,
		  "clients select the server's own databases; remove 'redis_db'" },
		{ "rack", p->rack != NULL || p->site != NULL,
		  "it cannot be a rack, because racks have only one database" },
	};
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
		if (!rules[i].is_broken) continue;
		const struct node *place =
		    at != NULL && at->kind == NODE_MAP ? node_get(at, rules[i].key) : NULL;
		report_error(r, place != NULL ? place : at, AT_KEY,
			     "pool '%.60s' has 'distribution: single': %s", p->name, rules[i].why);
	}
}

/* --- other pools --------------------------------------------------------------------------- */

static bool share_sentinel(const struct pool_spec *a, const struct pool_spec *b)
{
	for (uint32_t i = 0; i < a->sentinels.count; i++)
		for (uint32_t k = 0; k < b->sentinels.count; k++)
			if (endpoint_equal(&a->sentinels.items[i].endpoint,
					   &b->sentinels.items[k].endpoint))
				return true;
	return false;
}

static bool uses_server_of(const struct pool_spec *user, const struct pool_spec *single)
{
	if (!pool_is_single(single) || single->server_count == 0) return false;
	if (user->failover == FAILOVER_POOL && strcmp(user->failover_pool, single->name) == 0)
		return true;
	for (uint32_t i = 0; i < user->server_count; i++)
		if (servers_share_address(&user->servers[i], single->servers)) return true;
	return share_sentinel(user, single) &&
	       pool_spec_server(user, single->servers->ring_name) != NULL;
}

bool pools_keep_single_apart(const struct pool_spec *pool, const struct pool_spec *other,
			     struct err_at *why_out)
{
	const bool is_ours = uses_server_of(other, pool);
	if (!is_ours && !uses_server_of(pool, other)) return true;
	const struct pool_spec *single = is_ours ? pool : other, *user = is_ours ? other : pool;
	snprintf(why_out->where, sizeof(why_out->where), "servers");
	snprintf(why_out->why, sizeof(why_out->why),
		 "pool '%.60s' and pool '%.60s' cannot both use server '%.60s': a pool with "
		 "'distribution: single' needs a server of its own",
		 single->name, user->name, single->servers->ring_name);
	return false;
}

void topology_check_single(const struct topology *t, const struct node *pools, struct report *r)
{
	/* Skip the check after an error, because an invalid server has no address to compare. */
	if (t->pool_count == 0 || r->error_count > 0) return;
	NODE_FOREACH (n, pools) {
		const struct pool_spec *p = &t->pools[n->index];
		struct err_at at;
		for (uint32_t i = 0; pool_is_single(p) && i < t->pool_count; i++)
			if (i != n->index && !pools_keep_single_apart(p, &t->pools[i], &at))
				report_error(r, n, AT_KEY, "%s", at.why);
	}
}

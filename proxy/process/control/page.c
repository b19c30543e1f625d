#include "proxy/process/control/page.h"

#include "common/base/clock.h"
#include "common/model/status/fleet_verdict.h"
#include "common/model/usage/findings.h"
#include "common/model/usage/usage.h"
#include "proxy/process/control/notable_json.h"
#include "proxy/process/control/own_report.h"
#include "proxy/process/control/usage_json.h"
#include "proxy/process/proxy.h"

/* {"from": "proxy", "name", "version", "at_ms", "serial", "words", "status", "servers"}: the shape
 * that the agent's page has, with what a proxy knows. */

static struct server_lists describe_pools(const struct proxy *p, const struct page_traffic *traffic,
					  struct share_cache *shares, struct fleet_status *f)
{
	const struct snapshot *s = p->snapshot; /* there is none while the proxy starts */
	const uint32_t count = s ? s->topology->pool_count : 0;
	struct proxy_report report = own_report(&f->arena, p);
	const struct proxy_sources from = {
		s ? s->topology : NULL, &report, { &report, 1 }, traffic->document
	};
	struct server_lists lists = { 0 };
	f->proxy_problems = report.problems;
	for (uint32_t i = 0; i < count; i++) proxy_status_add_pool(f, &from, s->pools[i]->spec);
	fleet_judge(f);
	for (uint32_t i = 0; i < count; i++) {
		const struct server_pool *pool = s->pools[i];
		const struct server_sources rings = {
			.now = pool->spec,
			.now_ring = pool->ring,
			.next = pool->next ? pool->next->spec : NULL,
			.next_ring = pool->next ? pool->next->ring : NULL,
			.traffic = traffic->has_rates ? traffic->document : NULL,
			.cache = shares,
			.version = (int64_t)s->serial,
		};
		*array_add(&f->arena, &lists) =
		    server_list_of(&f->arena, &f->pools.items[i], &rings);
	}
	share_cache_trim(shares, count);
	return lists;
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

json_t *proxy_describe(void *ctx, const struct page_traffic *traffic, struct share_cache *shares)
{
	const struct proxy *p = ctx;
	const struct snapshot *s = p->snapshot;
	struct fleet_status status = { .is_own = true };
	const struct server_lists lists = describe_pools(p, traffic, shares, &status);
	json_t *usage = usage_json(p);
	if (!p->config->proxy.page_keys) usage_hide_keys(usage);
	json_t *doc = json_pack(
	    "{s:s, s:s, s:s, s:I, s:I, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "from", "proxy", "name",
	    p->client_name, "version", TWINRING_VERSION, "at_ms",
	    (json_int_t)(clock_wall_us() / 1000), "serial", (json_int_t)(s ? s->serial : 0),
	    "words", fleet_status_words(&status), "status", JSON_OF(fleet_status, &status),
	    "servers", server_lists_json(lists), "slow", describe_keys(p, slow_json(s)), "hot",
	    describe_keys(p, hot_json(p)), "findings", findings_of(usage), "usage", usage);
	fleet_status_fini(&status);
	return doc;
}

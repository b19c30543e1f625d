#include "proxy/process/unreached.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/model/pool/pool_text.h"

enum {
	VERDICT_US = 3000000,
	/* A server that has answered a probe this recently counts as reached. It may still be
	 * marked down, while the proxy waits for its late writes. */
	REACHED_US = 1000000,
};

/* No host uses an ejected server, so no host is cut off from it alone. */
static bool is_unreached(const struct pool_server *server, uint64_t now_us)
{
	if (!server->outage || server->spec->ejected || !(pool_server_alarms(server) & ALARMS_DOWN))
		return false;
	const uint64_t reached_us = __atomic_load_n(&server->outage->reached_us, __ATOMIC_RELAXED);
	return reached_us == 0 || now_us >= reached_us + REACHED_US;
}

json_t *unreached_list(const struct proxy *p)
{
	const uint64_t now_us = clock_now_us();
	json_t *all = NULL;
	for (uint32_t i = 0; i < p->snapshot->pool_count; i++) {
		const char *name = p->snapshot->pools[i]->spec->name;
		for (const struct server_pool *ring = p->snapshot->pools[i]; ring;
		     ring = ring->next)
			for (uint32_t k = 0; k < ring->spec->server_count; k++) {
				if (!is_unreached(&ring->servers[k], now_us)) continue;
				if (!all) all = json_object();
				if (!json_object_get(all, name))
					json_object_set_new(all, name, json_array());
				json_array_append_new(json_object_get(all, name),
						      address_json(ring->servers[k].spec));
			}
	}
	return all;
}

static void set_verdict(const char *pool, const struct pool_server *server, uint64_t now_us,
			bool is_cut_off)
{
	if (is_cut_off && !pool_server_is_cut_off(server, now_us))
		log_warn("pool %s: other hosts reach server %s, but this one does not. Its "
			 "requests now fail, because the gutter would give stale values",
			 pool, server->spec->ring_name);
	__atomic_store_n(&server->outage->cut_off_until_us, is_cut_off ? now_us + VERDICT_US : 0,
			 __ATOMIC_RELAXED);
}

void unreached_set_verdict(const struct proxy *p, const char *pool, const json_t *address,
			   bool is_cut_off)
{
	const uint64_t now_us = clock_now_us();
	const struct route *root = p->snapshot ? snapshot_pool_route(p->snapshot, pool) : NULL;
	for (const struct server_pool *ring = root ? root->pool : NULL; ring; ring = ring->next)
		for (uint32_t i = 0; i < ring->spec->server_count; i++) {
			const struct pool_server *server = &ring->servers[i];
			if (!is_unreached(server, now_us)) continue;
			json_t *own = address_json(server->spec);
			if (json_equal(own, address)) set_verdict(pool, server, now_us, is_cut_off);
			json_decref(own);
		}
}

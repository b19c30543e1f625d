#include "proxy/process/long_outages.h"

#include "common/base/clock.h"
#include "common/base/log.h"

static bool check_server(struct proxy *p, const struct server_pool *pool,
			 const struct pool_server *server)
{
	const struct pool_spec *spec = pool->spec;
	const uint64_t now_us = clock_now_us(), down_us = pool_server_down_us(server, now_us);
	const bool is_dead = down_us >= spec->gutter_ms * UINT64_C(1000);
	if (spec->auto_eject_hosts) {
		const bool fails = server->spec->ejected ? down_us > 0 : is_dead;
		const bool begins = ejections_report(&p->ejections, spec, server->spec->ring_name,
						     0, fails, now_us);
		if (begins) ejection_count(pool, server);
		return begins;
	}
	if (is_dead && !__atomic_exchange_n(&server->outage->is_told, true, __ATOMIC_RELAXED))
		log_warn("pool %s: server %s has been unreachable for gutter_ms, and the gutter "
			 "keeps its keys no longer than that. Start the server, remove it from the "
			 "pool, or set 'auto_eject_hosts: true'",
			 spec->name, server->spec->ring_name);
	return false;
}

bool long_outages_check(struct proxy *p)
{
	bool has_ejected = false;
	for (uint32_t i = 0; !p->pushed && p->snapshot && i < p->snapshot->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		for (uint32_t k = 0; pool->gutter && k < pool->spec->server_count; k++)
			has_ejected |= check_server(p, pool, &pool->servers[k]);
	}
	return has_ejected;
}

#include "common/model/pool/gutter_check.h"

#include "common/model/document/report.h"
#include "common/model/pool/replication.h"

const char *pool_gutter_obstacle(const struct pool_spec *p)
{
	if (pool_is_cluster(p))
		return "'distribution: redis_cluster', as no other node takes a shard's keys";
	if (pool_is_replicated(p)) return "replicas, which take over from a silent primary";
	if (p->rack != NULL || p->site != NULL)
		return "a 'rack' or 'site', as other racks answer for a silent server";
	if (p->auto_eject_hosts)
		return "'auto_eject_hosts', which gives a silent server's keys away itself";
	if (p->distribution == RING_RANDOM)
		return "'distribution: random', where no key has a server of its own";
	if (p->write_extra_ms > 0) return "'write_extra_ms', which waits for a silent server";
	if (p->tko_upper > 0) return "'tko_upper', which keeps asking silent servers";
	if (p->tko != TKO_PER_WORKER) return "another 'tko' than per_worker";
	return NULL;
}

void pool_check_gutter(const struct pool_spec *p, const struct node *at, struct report *r)
{
	if (p->gutter_ms == 0) return;
	struct pool_spec alone = *p;
	alone.auto_eject_hosts = false; /* spec.c refuses that pair for a fleet */
	const char *obstacle = pool_gutter_obstacle(&alone);
	const struct node *option = node_get(at, "gutter_ms");
	if (p->gutter_ms < GUTTER_MIN_MS)
		report_error(r, option, AT_VALUE, "'gutter_ms' must be 0, or at least %d, not %u",
			     GUTTER_MIN_MS, p->gutter_ms);
	if (obstacle != NULL)
		report_error(r, option, AT_KEY,
			     "pool '%.60s' cannot have a gutter with %s: set 'gutter_ms: 0'",
			     p->name, obstacle);
}

#include "common/model/pool/pool_defaults.h"

#include "common/model/pool/gutter_check.h"
#include "common/model/pool/replication.h"

struct omitted_options pool_defaults_omitted(const struct node *pool)
{
	return (struct omitted_options){
		.timeout = node_get(pool, "timeout_ms") == NULL,
		.gutter = node_get(pool, "gutter_ms") == NULL,
		.gutter_on_hangup = node_get(pool, "gutter_on_hangup") == NULL,
		.on_error = node_get(pool, "on_error") == NULL,
	};
}

/* A plain server's clients outlast a stall. So a request waits long, unless another pool can
 * answer it, or its failure is only a miss. */
uint32_t pool_default_timeout_ms(const struct pool_spec *p, bool is_storage, unsigned uses)
{
	enum { SHORT_MS = 1000, STORAGE_MS = 20000, CLUSTER_MS = 25000 };
	if (p->rack != NULL || (uses & POOL_BELOW_FAILOVER)) return SHORT_MS;
	if (pool_is_cluster(p)) return CLUSTER_MS;
	if (pool_promoted_by(p) == PROMOTED_BY_SENTINEL) return SENTINEL_FAILOVER_MS;
	if (is_storage || pool_is_replicated(p)) return STORAGE_MS;
	return p->protocol == PROTOCOL_MEMCACHED && p->gutter_ms == 0 ? SHORT_MS : CACHE_TIMEOUT_MS;
}

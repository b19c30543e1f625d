#include "proxy/stats/since_reset.h"

#include "proxy/stats/error_counts.h"

void since_reset_begin(struct stats_pool *p)
{
	for (uint32_t m = 0; m < POOL_METRIC_MAX; m++)
		__atomic_store_n(&p->at_reset[m], stats_pool_sum(p, (enum pool_metric)m),
				 __ATOMIC_RELEASE);
	for (uint32_t id = 0; id < p->codec->op_count; id++)
		__atomic_store_n(&p->at_reset[POOL_METRIC_MAX + id], stats_pool_commands(p, id),
				 __ATOMIC_RELEASE);
	error_counts_reset(p);
}

/* Read the recorded value first. Otherwise a concurrent reset could make it larger than the sum. */
uint64_t since_reset_sum(const struct stats_pool *p, enum pool_metric m)
{
	const uint64_t at_reset_value = __atomic_load_n(&p->at_reset[m], __ATOMIC_ACQUIRE);
	return stats_pool_sum(p, m) - at_reset_value;
}

uint64_t since_reset_commands(const struct stats_pool *p, uint32_t op_id)
{
	const uint64_t at_reset_value =
	    __atomic_load_n(&p->at_reset[POOL_METRIC_MAX + op_id], __ATOMIC_ACQUIRE);
	return stats_pool_commands(p, op_id) - at_reset_value;
}

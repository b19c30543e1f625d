#include "agent/follow/host_slowness.h"

#include "agent/follow/proxy_reports.h"
#include "common/model/usage/slow_server.h"

void host_slowness_record(struct host_slowness *h, const char *proxy, const json_t *event,
			  uint64_t now_us)
{
	proxy_reports_record(&h->heard, proxy, json_object_get(event, "slow_servers"), now_us);
}

static void add_slow_pools(json_t *sum, json_t *pools)
{
	slow_pools_add(sum, pools, "");
}

void host_slowness_report(struct host_slowness *h, uint64_t now_us, json_t *registration)
{
	json_t *sum = proxy_reports_sum(h->heard, now_us, add_slow_pools);
	if (json_object_size(sum) > 0) json_object_set(registration, "slow_servers", sum);
	json_decref(sum);
}

void host_slowness_fini(struct host_slowness *h)
{
	json_decref(h->heard);
	h->heard = NULL;
}

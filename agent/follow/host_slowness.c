#include "agent/follow/host_slowness.h"

#include "agent/view/out.h"
#include "common/model/usage/slow_server.h"

enum { FORGET_US = 5000000 };

void host_slowness_note(struct host_slowness *h, const char *proxy, const json_t *event,
			uint64_t now_us)
{
	json_t *pools = json_object_get(event, "slow_servers");
	if (json_object_size(pools) == 0) {
		json_object_del(h->heard, proxy);
		return;
	}
	if (h->heard == NULL) h->heard = json_object();
	json_object_set_new(h->heard, proxy,
			    json_pack("{s:I, s:O}", "at_us", (json_int_t)now_us, "pools", pools));
}

void host_slowness_report(struct host_slowness *h, uint64_t now_us, json_t *registration)
{
	json_t *sum = json_object(), *heard = NULL;
	const char *proxy = NULL;
	void *next = NULL;
	json_object_foreach_safe(h->heard, next, proxy, heard)
	{
		if (now_us - (uint64_t)out_integer(heard, "at_us") > FORGET_US)
			json_object_del(h->heard, proxy);
		else slow_pools_add(sum, json_object_get(heard, "pools"), "");
	}
	if (json_object_size(sum) > 0) json_object_set(registration, "slow_servers", sum);
	json_decref(sum);
}

void host_slowness_fini(struct host_slowness *h)
{
	json_decref(h->heard);
	h->heard = NULL;
}

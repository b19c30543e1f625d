#include "agent/follow/proxy_reports.h"

#include "agent/view/out.h"

enum { FORGET_US = 5000000 };

void proxy_reports_record(json_t **heard, const char *proxy, json_t *pools, uint64_t now_us)
{
	if (json_object_size(pools) == 0) {
		json_object_del(*heard, proxy);
		return;
	}
	if (*heard == NULL) *heard = json_object();
	json_object_set_new(*heard, proxy,
			    json_pack("{s:I, s:O}", "at_us", (json_int_t)now_us, "pools", pools));
}

json_t *proxy_reports_sum(json_t *heard, uint64_t now_us, void (*add)(json_t *sum, json_t *pools))
{
	json_t *sum = json_object(), *report = NULL;
	const char *proxy = NULL;
	void *next = NULL;
	json_object_foreach_safe(heard, next, proxy, report)
	{
		if (now_us - (uint64_t)out_integer(report, "at_us") > FORGET_US)
			json_object_del(heard, proxy);
		else add(sum, json_object_get(report, "pools"));
	}
	return sum;
}

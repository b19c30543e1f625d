#include "agent/view/local_usage.h"

#include "agent/view/local_proxies.h"
#include "common/model/usage/usage.h"

json_t *local_usage_read(const struct usage_question *q, struct err_at *why_out)
{
	json_t *answers = proxies_ask(q->paths, "usage", q->timeout_ms, why_out);
	json_t *sum = usage_new(), *answer = NULL;
	const char *path = NULL;
	bool may_show = q->keys != USAGE_KEYS_NONE;
	json_object_foreach (answers, path, answer) {
		usage_add(sum, answer, "");
		if (q->keys != USAGE_KEYS_ALL)
			may_show &= json_is_true(json_object_get(answer, "page_keys"));
	}
	usage_finish(sum, q->pool);
	if (!may_show) usage_hide_keys(sum);
	json_decref(answers);
	return sum;
}

json_t *local_usage_of_host(const char *run_dir, enum usage_keys keys, uint32_t timeout_ms)
{
	struct client_names paths;
	struct err_at ignored;
	proxies_find(run_dir, &paths);
	json_t *usage =
	    local_usage_read(&(struct usage_question){ &paths, NULL, keys, timeout_ms }, &ignored);
	client_names_fini(&paths);
	return usage;
}

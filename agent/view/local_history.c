#include "agent/view/local_history.h"

#include <string.h>

#include "agent/view/local_proxies.h"

/* Merge the time series `points` into `sum`. Both series end at the present time, so their last
 * points are aligned. Rates are added; of two durations, the longer is kept. */
static void points_add(const char *key, json_t *sum, const json_t *points)
{
	const bool is_time = strstr(key, "_us") != NULL;
	const size_t count = json_array_size(points);
	while (json_array_size(sum) < count) json_array_insert_new(sum, 0, json_integer(0));
	for (size_t i = 0; i < count; i++) {
		json_t *to = json_array_get(sum, json_array_size(sum) - count + i);
		const json_int_t a = json_integer_value(to);
		const json_int_t b = json_integer_value(json_array_get(points, i));
		json_integer_set(to, !is_time ? a + b : a > b ? a : b);
	}
}

/* Merge the members of `from` into those of `sum`, recursively down to the time series. */
static void history_add_up(json_t *sum, json_t *from)
{
	const char *key = NULL;
	json_t *value = NULL;
	json_object_foreach (from, key, value) {
		json_t *known = json_object_get(sum, key);
		if (known == NULL) json_object_set(sum, key, value);
		else if (json_is_object(known)) history_add_up(known, value);
		else if (json_is_array(known)) points_add(key, known, value);
	}
}

json_t *local_history_read(const char *run_dir, uint32_t timeout_ms)
{
	struct client_names paths;
	struct err_at ignored;
	const char *path = NULL;
	proxies_find(run_dir, &paths);
	json_t *answers = proxies_ask(&paths, "history", timeout_ms, &ignored), *answer = NULL;
	json_t *sum = json_pack("{s:{}}", "pools");
	json_object_foreach (answers, path, answer) history_add_up(sum, answer);
	json_decref(answers);
	client_names_fini(&paths);
	return sum;
}

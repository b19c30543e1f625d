#include "agent/change/route_compare.h"

#include <stdlib.h>

#include "agent/view/out.h"
#include "common/base/memory.h"

static void compare_at(json_t *from, json_t *to, const char *at, json_t *out);

static void compare_below(json_t *from, json_t *to, const char *at, const char *step, json_t *out)
{
	char *below = xasprintf("%s%s%s", at, *at != '\0' ? "." : "", step);
	compare_at(from, to, below, out);
	free(below);
}

static void compare_at(json_t *from, json_t *to, const char *at, json_t *out)
{
	const char *key;
	json_t *value;
	size_t i;
	if (json_equal(from, to)) return;
	if (json_is_object(from) && json_is_object(to)) {
		json_object_foreach (from, key, value)
			compare_below(value, json_object_get(to, key), at, key, out);
		json_object_foreach (to, key, value)
			if (json_object_get(from, key) == NULL)
				compare_below(NULL, value, at, key, out);
	} else if (json_array_size(from) > 0 && json_array_size(from) == json_array_size(to)) {
		json_array_foreach (from, i, value) {
			char number[24];
			snprintf(number, sizeof(number), "%zu", i);
			compare_below(value, json_array_get(to, i), at, number, out);
		}
	} else {
		json_array_append_new(
		    out, json_pack("{s:s, s:O?, s:O?}", "at", at, "from", from, "to", to));
	}
}

json_t *route_compare(json_t *from, json_t *to)
{
	json_t *out = json_array();
	compare_at(from, to, "", out);
	return out;
}

void route_compare_print(const json_t *differences)
{
	size_t i;
	json_t *d;
	json_array_foreach (differences, i, d) {
		const char *at = out_string(d, "at");
		char *from = json_dumps(json_object_get(d, "from"), JSON_ENCODE_ANY),
		     *to = json_dumps(json_object_get(d, "to"), JSON_ENCODE_ANY);
		out_line("  %s%s%s -> %s", at, *at != '\0' ? ": " : "", from, to);
		free(from);
		free(to);
	}
}

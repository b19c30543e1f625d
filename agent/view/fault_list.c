#include "agent/view/fault_list.h"

#include <string.h>

#include "agent/view/out.h"
#include "common/model/pool/fault.h"

static bool has_same(const json_t *a, const json_t *b, const char *key)
{
	return strcmp(out_string(a, key), out_string(b, key)) == 0;
}

json_t *fault_list_add(json_t *list, const json_t *fault)
{
	static const char *const texts[] = { "server", "address", "primary", "error" };
	const json_int_t since = out_integer(fault, "since");
	json_t *entry = NULL;
	size_t i = 0;
	json_array_foreach (list, i, entry) {
		if (!has_same(entry, fault, "server") || !has_same(entry, fault, "address") ||
		    !has_same(entry, fault, "error"))
			continue;
		const json_int_t known = out_integer(entry, "since");
		if (since > 0 && (known == 0 || since < known))
			json_object_set_new(entry, "since", json_integer(since));
		return entry;
	}
	entry = json_pack("{s:o}", "since", since > 0 ? json_integer(since) : json_null());
	for (i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		if (*out_string(fault, texts[i]) != '\0')
			json_object_set_new(entry, texts[i],
					    json_string(out_string(fault, texts[i])));
	json_array_append_new(list, entry);
	return entry;
}

json_t *fault_list_find(const json_t *list, const char *server)
{
	json_t *entry = NULL;
	size_t i = 0;
	json_array_foreach (list, i, entry)
		if (strcmp(out_string(entry, "server"), server) == 0 &&
		    !json_is_true(json_object_get(entry, "is_new_address")))
			return entry;
	return NULL;
}

static void add_report(json_t *to, const json_t *report, size_t most)
{
	const json_int_t percent = out_integer(report, "failed_percent");
	json_t *list = json_object_get(to, "faults");
	const json_t *fault = NULL;
	size_t i = 0;
	if (percent > out_integer(to, "failed_percent"))
		json_object_set_new(to, "failed_percent", json_integer(percent));
	fault_rack_add(to, report);
	fault_warnings_add(to, report, NULL);
	json_array_foreach (json_object_get(report, "faults"), i, fault)
		if (json_array_size(list) < most) fault_list_add(list, fault);
}

void fault_reports_add(json_t *sum, const json_t *reports, size_t most)
{
	const char *pool = NULL;
	const json_t *report = NULL;
	json_object_foreach ((json_t *)reports, pool, report) {
		if (json_object_get(sum, pool) == NULL)
			json_object_set_new(
			    sum, pool, json_pack("{s:i, s:[]}", "failed_percent", 0, "faults"));
		add_report(json_object_get(sum, pool), report, most);
	}
}

#include "common/model/usage/figure.h"

#include <stdio.h>
#include <string.h>

double figure_of(const json_t *object, const char *key)
{
	const double n = json_number_value(json_object_get(object, key));
	return n < 0 ? 0 : n > 1e15 ? 1e15 : n;
}

const char *figure_text_of(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));
	return text != NULL ? text : "";
}

struct figure_words figure_ms(double us)
{
	struct figure_words out;
	snprintf(out.text, sizeof(out.text), "%.*f ms", us < 1000 ? 2 : us < 10000, us / 1000);
	return out;
}

struct figure_words figure_bytes(double bytes)
{
	static const char *const units[] = { "B", "kB", "MB", "GB", "TB" };
	struct figure_words out;
	size_t unit = 0;
	for (; bytes >= 999.5 && unit + 1 < sizeof(units) / sizeof(units[0]); unit++) bytes /= 1000;
	snprintf(out.text, sizeof(out.text), "%.*f %s", unit > 0 && bytes < 9.95, bytes,
		 units[unit]);
	return out;
}

struct figure_words figure_rate(double per_second)
{
	struct figure_words out;
	const int digits = per_second == 0 || per_second >= 9.95 ? 0 : per_second < 0.095 ? 2 : 1;
	snprintf(out.text, sizeof(out.text), "%.*f", digits, per_second);
	return out;
}

static const char *host_at(const json_t *hosts, size_t i)
{
	const char *name = json_string_value(json_array_get(hosts, i));
	return name != NULL ? name : "?";
}

void figure_add_host(json_t *entry, const char *name)
{
	json_t *hosts = json_object_get(entry, "hosts");
	if (*name == '\0') return;
	if (!json_is_array(hosts)) {
		json_object_set_new(entry, "hosts", json_pack("[s]", name));
		return;
	}
	for (size_t i = 0; i < json_array_size(hosts); i++)
		if (strcmp(host_at(hosts, i), name) == 0) return;
	json_array_append_new(hosts, json_string(name));
}

const char *figure_names(struct arena *a, struct texts names)
{
	return texts_join(a, names, names.count == 2 ? " and " : ", ", 2);
}

const char *figure_on_hosts(struct arena *a, struct texts hosts)
{
	return hosts.count > 0 ? arena_printf(a, ", on %s", figure_names(a, hosts)) : "";
}

const char *figure_count(struct arena *a, int64_t n, const char *one, const char *many)
{
	struct scratch text = { 0 };
	char digits[32];
	const int count = snprintf(digits, sizeof(digits), "%lld", (long long)n);
	for (int i = 0; i < count; i++)
		scratch_printf(&text, "%s%c", i > 0 && (count - i) % 3 == 0 ? "," : "", digits[i]);
	scratch_printf(&text, " %s", n == 1 ? one : many);
	return arena_take(a, &text);
}

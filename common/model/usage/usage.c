#include "common/model/usage/usage.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/usage/figure.h"
#include "common/model/usage/slow_server.h"

enum { LIST_MAX = 200, MEMBERS_MAX = 6 };

/* How each list of a report is merged. The arrays of member names end with NULL. */
static const struct list_kind {
	const char *name;
	/* Entries that are equal in these members are merged. If this array is empty, entries are
	 * never merged. */
	const char *same[MEMBERS_MAX];
	/* The members whose values are added when entries are merged. If this array is empty, a
	 * merge just keeps the entry with the higher rank. An entry's rank is the value of the
	 * member that `rank` names. */
	const char *summed[MEMBERS_MAX];
	const char *rank;
	/* The name of a pool's total rate, such as "keys_per_s". An entry's "percent" is its
	 * "per_s" as a share of that total. NULL: entries have no "percent". */
	const char *whole;
	size_t per_pool;
} kinds[] = {
	{ "hot", { "pool", "key" }, { "per_s", "samples" }, "per_s", "keys_per_s", 10 },
	{ "clients", { NULL }, { NULL }, "per_s", "requests_per_s", 10 },
	{ "users",
	  { "pool", "user" },
	  { "per_s", "errors_per_s", "request_bytes_per_s", "response_bytes_per_s",
	    "delays_per_s" },
	  "per_s",
	  NULL,
	  30 },
	{ "large", { "pool", "key", "command" }, { NULL }, "bytes", NULL, 16 },
	{ "commands",
	  { "pool", "command" },
	  { "per_s", "time_us_per_s" },
	  "time_us_per_s",
	  NULL,
	  30 },
	{ "slowest", { "pool", "command" }, { NULL }, "took_us", NULL, 16 },
	{ "slow", { "pool", "key", "command" }, { NULL }, "at_ms", NULL, 10 },
};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

json_t *usage_new(void)
{
	json_t *out = json_pack("{s:[], s:{}, s:{}}", "proxies", "pools", "slow_servers");
	for (size_t k = 0; k < KINDS; k++) json_object_set_new(out, kinds[k].name, json_array());
	return out;
}

/* --- adding -------------------------------------------------------------------------------- */

static void set_figure(json_t *to, const char *key, double n)
{
	const bool is_rate = strstr(key, "per_s") != NULL;
	json_object_set_new(to, key, is_rate ? json_real(n) : json_integer((json_int_t)n));
}

static void add_figure(json_t *to, const json_t *from, const char *key)
{
	set_figure(to, key, figure_of(to, key) + figure_of(from, key));
}

static void raise_figure(json_t *to, const json_t *from, const char *key)
{
	const double a = figure_of(to, key), b = figure_of(from, key);
	set_figure(to, key, a > b ? a : b);
}

static json_t *checked_copy(const json_t *entry)
{
	static const char *const texts[] = { "pool",	    "command",	"key",	       "server",
					     "client",	    "script",	"client_text", "error",
					     "local_cache", "protocol", "user" };
	static const char *const figures[] = { "at_ms",
					       "keys",
					       "bytes",
					       "took_us",
					       "server_us",
					       "per_s",
					       "samples",
					       "time_us_per_s",
					       "errors_per_s",
					       "request_bytes_per_s",
					       "response_bytes_per_s",
					       "delays_per_s" };
	static const char *const flags[] = { "is_reply", "is_hidden", "is_in_tree" };
	json_t *out = json_object();
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		if (json_is_string(json_object_get(entry, texts[i])))
			json_object_set(out, texts[i], json_object_get(entry, texts[i]));
	for (size_t i = 0; i < sizeof(figures) / sizeof(figures[0]); i++)
		if (json_is_number(json_object_get(entry, figures[i])))
			set_figure(out, figures[i], figure_of(entry, figures[i]));
	for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++)
		if (json_is_boolean(json_object_get(entry, flags[i])))
			json_object_set(out, flags[i], json_object_get(entry, flags[i]));
	return out;
}

static void add_pools(json_t *sum, const json_t *pools)
{
	const char *name = NULL;
	const json_t *pool = NULL;
	json_object_foreach ((json_t *)pools, name, pool) {
		if (json_object_get(sum, name) == NULL)
			json_object_set_new(sum, name, json_object());
		json_t *known = json_object_get(sum, name);
		add_figure(known, pool, "requests_per_s");
		add_figure(known, pool, "keys_per_s");
		add_figure(known, pool, "slow_requests");
		raise_figure(known, pool, "p50_us");
		raise_figure(known, pool, "p99_us");
	}
}

void usage_add(json_t *sum, const json_t *report, const char *host)
{
	json_t *entry = NULL;
	size_t i = 0;
	json_array_foreach (json_object_get(report, "proxies"), i, entry)
		if (json_is_string(entry))
			json_array_append(json_object_get(sum, "proxies"), entry);
	add_pools(json_object_get(sum, "pools"), json_object_get(report, "pools"));
	slow_pools_add(json_object_get(sum, "slow_servers"),
		       json_object_get(report, "slow_servers"), host);
	for (size_t k = 0; k < KINDS; k++) {
		json_array_foreach (json_object_get(report, kinds[k].name), i, entry) {
			json_t *copy = checked_copy(entry);
			figure_add_host(copy, host);
			json_array_append_new(json_object_get(sum, kinds[k].name), copy);
		}
	}
}

/* --- finishing ----------------------------------------------------------------------------- */

struct ranked {
	double rank;
	size_t place;
	json_t *entry;
};

static int ranked_cmp(const void *a, const void *b)
{
	const struct ranked *x = a, *y = b;
	if (x->rank != y->rank) return x->rank < y->rank ? 1 : -1;
	return (x->place > y->place) - (x->place < y->place);
}

/* Returns a sorted copy of `list`, and drops the reference to `list`. */
static json_t *sorted(json_t *list, const char *rank)
{
	const size_t count = json_array_size(list);
	struct ranked *all = xcalloc(count + 1, sizeof(*all));
	json_t *out = json_array();
	for (size_t i = 0; i < count; i++) {
		json_t *entry = json_array_get(list, i);
		all[i] = (struct ranked){ figure_of(entry, rank), i, entry };
	}
	qsort(all, count, sizeof(*all), ranked_cmp);
	for (size_t i = 0; i < count; i++) json_array_append(out, all[i].entry);
	free(all);
	json_decref(list);
	return out;
}

/* Returns a string that is equal for entries that must be merged; the caller frees it. Returns NULL
 * for an entry that is never merged. An entry whose key is shown as "(hidden)" is never merged,
 * because two such entries may stand for different keys. */
static char *identity_of(const struct list_kind *kind, const json_t *entry)
{
	if (kind->same[0] == NULL) return NULL;
	json_t *parts = json_array();
	bool is_unknown = false;
	for (const char *const *key = kind->same; *key != NULL; key++) {
		json_array_append_new(parts, json_string(figure_text_of(entry, *key)));
		is_unknown |=
		    strcmp(*key, "key") == 0 && json_object_get(entry, "is_hidden") != NULL;
	}
	char *text = is_unknown ? NULL : json_dumps(parts, JSON_COMPACT);
	json_decref(parts);
	return text;
}

static void add_entry(const struct list_kind *kind, json_t *to, const json_t *entry)
{
	if (kind->summed[0] == NULL) return;
	for (const char *const *key = kind->summed; *key != NULL; key++)
		add_figure(to, entry, *key);
	const char *host = json_string_value(json_array_get(json_object_get(entry, "hosts"), 0));
	if (host != NULL) figure_add_host(to, host);
}

/* Merge the equal entries of the sorted `list` into a new list, and drop the reference to `list`. A
 * merged entry takes "server" from the highest-ranked of the original entries. */
static json_t *joined(const struct list_kind *kind, json_t *list)
{
	json_t *out = json_array(), *seen = json_object(), *entry = NULL;
	size_t i = 0;
	json_array_foreach (list, i, entry) {
		char *identity = identity_of(kind, entry);
		json_t *known = identity != NULL ? json_object_get(seen, identity) : NULL;
		if (known != NULL) add_entry(kind, known, entry);
		else json_array_append(out, entry);
		if (known == NULL && identity != NULL) json_object_set(seen, identity, entry);
		free(identity);
	}
	json_decref(seen);
	json_decref(list);
	return out;
}

/* Returns the top entries of the sorted `list`, and drops the reference to `list`. */
static json_t *shortened(const struct list_kind *kind, json_t *list, const char *only)
{
	json_t *out = json_array(), *counts = json_object(), *entry = NULL;
	size_t i = 0;
	json_array_foreach (list, i, entry) {
		const char *pool = figure_text_of(entry, "pool");
		const json_int_t count = json_integer_value(json_object_get(counts, pool));
		if (only != NULL && strcmp(only, pool) != 0) continue;
		if ((size_t)count >= kind->per_pool || json_array_size(out) >= LIST_MAX) continue;
		json_object_set_new(counts, pool, json_integer(count + 1));
		json_array_append(out, entry);
	}
	json_decref(counts);
	json_decref(list);
	return out;
}

static void derive(const struct list_kind *kind, const json_t *pools, json_t *entry)
{
	const double per_s = figure_of(entry, "per_s"), time_us = figure_of(entry, "time_us_per_s");
	if (kind->whole != NULL) {
		const double all =
		    figure_of(json_object_get(pools, figure_text_of(entry, "pool")), kind->whole);
		json_object_set_new(entry, "percent",
				    json_real(per_s < all ? 100 * per_s / all : 100));
	}
	/* If the proxy answers a command itself, the command's time is 0, and its entry gets no
	 * "mean_us". */
	if (time_us > 0 && per_s >= 0.001) set_figure(entry, "mean_us", time_us / per_s);
}

static void keep_only(json_t *by_pool, const char *pool)
{
	json_t *kept = json_incref(json_object_get(by_pool, pool));
	json_object_clear(by_pool);
	if (kept != NULL) json_object_set_new(by_pool, pool, kept);
}

void usage_finish(json_t *sum, const char *pool)
{
	if (pool != NULL) {
		keep_only(json_object_get(sum, "pools"), pool);
		keep_only(json_object_get(sum, "slow_servers"), pool);
	}
	for (const struct list_kind *kind = kinds; kind < kinds + KINDS; kind++) {
		json_t *list = sorted(json_incref(json_object_get(sum, kind->name)), kind->rank);
		list = shortened(kind, sorted(joined(kind, list), kind->rank), pool);
		for (size_t i = 0; i < json_array_size(list); i++)
			derive(kind, json_object_get(sum, "pools"), json_array_get(list, i));
		json_object_set_new(sum, kind->name, list);
	}
}

void usage_hide_keys(json_t *report)
{
	json_t *entry = NULL;
	size_t i = 0;
	for (size_t k = 0; k < KINDS; k++) {
		json_array_foreach (json_object_get(report, kinds[k].name), i, entry) {
			if (*figure_text_of(entry, "key") == '\0') continue;
			json_object_set_new(entry, "key", json_string("(hidden)"));
			json_object_set_new(entry, "is_hidden", json_true());
		}
	}
}

#include "agent/server/size_settings.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NAME_CHARS_MAX = 48, VALUE_CHARS_MAX = 24, DECIMAL = 10 };

/* Which values of a setting are better. */
enum order {
	ORDER_MORE,  /* a higher number */
	ORDER_LIMIT, /* a higher number; 0 means no limit */
	ORDER_ON,    /* "on" or "yes" */
	ORDER_DEPTH, /* a lower number, except that 0 means off and is the worst */
	/* A larger list node. A positive value is a number of entries. A negative value stands for
	 * a size in bytes: the more negative, the larger. */
	ORDER_LIST_NODE,
	ORDER_NONE, /* no value is better in general, so any difference counts as worse */
};

static const struct size_setting {
	const char *name;
	const char *old_name; /* its name before Redis 7 */
	const char *flag;     /* how memcached's command line sets it */
	enum order order;
} settings_table[] = {
	/* memcached */
	{ .name = "item_size_max", .flag = "-I" },
	{ .name = "maxbytes", .flag = "-m" },
	{ .name = "evictions", .flag = "-M", .order = ORDER_ON },
	{ .name = "growth_factor", .flag = "-f", .order = ORDER_NONE },
	{ .name = "chunk_size", .flag = "-n", .order = ORDER_NONE },
	{ .name = "slab_chunk_max", .order = ORDER_NONE },
	{ .name = "slab_reassign", .order = ORDER_ON },
	{ .name = "slab_automove", .order = ORDER_DEPTH },
	{ .name = "ext_item_size", .order = ORDER_DEPTH },
	/* Above these limits Redis refuses a value, or closes the connection. */
	{ .name = "proto-max-bulk-len" },
	{ .name = "client-query-buffer-limit" },
	{ .name = "client-output-buffer-limit", .order = ORDER_LIMIT },
	{ .name = "maxmemory-clients", .order = ORDER_LIMIT },
	/* Above these limits Redis switches to an encoding that needs several times the memory. */
	{ .name = "hash-max-listpack-entries", .old_name = "hash-max-ziplist-entries" },
	{ .name = "hash-max-listpack-value", .old_name = "hash-max-ziplist-value" },
	{ .name = "zset-max-listpack-entries", .old_name = "zset-max-ziplist-entries" },
	{ .name = "zset-max-listpack-value", .old_name = "zset-max-ziplist-value" },
	{ .name = "set-max-intset-entries" },
	{ .name = "set-max-listpack-entries" },
	{ .name = "set-max-listpack-value" },
	{ .name = "list-max-listpack-size",
	  .old_name = "list-max-ziplist-size",
	  .order = ORDER_LIST_NODE },
	{ .name = "list-compress-depth", .order = ORDER_DEPTH },
	{ .name = "stream-node-max-bytes", .order = ORDER_LIMIT },
	{ .name = "stream-node-max-entries", .order = ORDER_LIMIT },
	{ .name = "hll-sparse-max-bytes" },
};

enum { SETTING_COUNT = sizeof(settings_table) / sizeof(settings_table[0]) };

void size_settings_read_line(json_t *settings, struct slice line)
{
	line = slice_trim_newline(line);
	for (size_t i = 0; i < SETTING_COUNT; i++) {
		char begin[NAME_CHARS_MAX];
		const size_t n =
		    (size_t)snprintf(begin, sizeof(begin), "STAT %s ", settings_table[i].name);
		if (slice_begins(line, slice_of(begin)))
			json_object_set_new(settings, settings_table[i].name,
					    json_stringn_nocheck(line.p + n, line.n - n));
	}
}

/* Returns false if the server does not report this setting. */
static bool read_value(const json_t *settings, const struct size_setting *setting,
		       char out[VALUE_CHARS_MAX])
{
	const char *text = json_string_value(json_object_get(settings, setting->name));
	if (text == NULL && setting->old_name != NULL)
		text = json_string_value(json_object_get(settings, setting->old_name));
	if (text == NULL) return false;
	/* client-output-buffer-limit is "normal 0 0 0 slave ...". Use the first number, which is
	 * the hard limit for ordinary clients. */
	if (slice_begins(slice_of(text), SLICE("normal "))) text += strlen("normal ");
	snprintf(out, VALUE_CHARS_MAX, "%.*s", (int)strcspn(text, " "), text);
	text_make_printable(out);
	return true;
}

/* Maps a value to a number that is higher for better values. */
static double rank_of(enum order order, const char *value)
{
	const double number = (double)strtoll(value, NULL, DECIMAL);
	switch (order) {
	case ORDER_MORE:
	case ORDER_NONE: break;
	case ORDER_LIMIT: return number == 0 ? INFINITY : number;
	case ORDER_ON: return strcmp(value, "on") == 0 || strcmp(value, "yes") == 0;
	case ORDER_DEPTH: return number == 0 ? -INFINITY : -number;
	case ORDER_LIST_NODE: return number < 0 ? -number * INT32_MAX : number;
	}
	return number;
}

static bool is_worse(enum order order, const char *value, const char *than)
{
	if (order == ORDER_NONE) return strcmp(value, than) != 0;
	return rank_of(order, value) < rank_of(order, than);
}

void size_settings_compare(const json_t *settings, const json_t *old, json_t *worse)
{
	for (const struct size_setting *s = settings_table; s < settings_table + SETTING_COUNT;
	     s++) {
		char value[VALUE_CHARS_MAX], wanted[VALUE_CHARS_MAX];
		if (!read_value(settings, s, value) || !read_value(old, s, wanted) ||
		    !is_worse(s->order, value, wanted))
			continue;
		/* If the old servers have different values, report the best one. The operator then
		 * has to fix the new server only once. */
		const char *best =
		    json_string_value(json_array_get(json_object_get(worse, s->name), 1));
		if (best == NULL || is_worse(s->order, best, wanted))
			json_object_set_new(worse, s->name, json_pack("[s, s]", value, wanted));
	}
}

void size_settings_put_worse(const json_t *worse, struct scratch *out)
{
	const char *before = "may refuse keys of the pool, or hold fewer of them: its ";
	for (const struct size_setting *s = settings_table; s < settings_table + SETTING_COUNT;
	     s++) {
		const json_t *values = json_object_get(worse, s->name);
		if (values == NULL) continue;
		scratch_printf(out, "%s%s", before, s->name);
		if (s->flag != NULL) scratch_printf(out, " (%s)", s->flag);
		scratch_printf(out, " is %s instead of %s",
			       json_string_value(json_array_get(values, 0)),
			       json_string_value(json_array_get(values, 1)));
		before = ", ";
	}
}

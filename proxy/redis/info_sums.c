#include "proxy/redis/info_sums.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/redis_replies.h"

enum { SECTION_BYTES_MAX = 16 * 1024, NUMBER_CHARS_MAX = 24, PERCENT = 100, KIB = 1024 };

typedef unsigned long long ull;

struct server_info {
	struct slice text;
	/* how many keys the server has, without Twinring's own; negative if not known */
	int64_t keys;
	struct slice section; /* the section that is being merged */
	struct slice next;    /* the rest of `section`, after the field that was found last */
};

struct server_infos {
	struct server_info *at;
	uint32_t count;
	uint32_t db;
};

/* --- one field ----------------------------------------------------------------------------- */

/* How the values of several servers become one. */
enum how {
	HOW_SAME, /* the value that all servers have; the field is left out if they differ */
	HOW_SUM,
	HOW_LIMIT, /* a sum, but 0 (no limit) if any server has 0 */
	HOW_MOST,
	HOW_LEAST,
	HOW_OLDEST, /* the oldest version, because clients choose features by it */
	HOW_STATUS, /* "ok" only if every server reports "ok" */
};

/* How to merge each field. The first pattern that matches applies. An amount must be summed even if
 * it is the same on all servers, because monitoring tools divide one field by another. For example,
 * Sentry divides used_memory by total_system_memory. If only used_memory were summed, the result
 * would be too high. */
static const struct {
	const char *pattern;
	enum how how;
} field_rules[] = {
	{ "*_version", HOW_OLDEST },
	/* Memory */
	{ "used_memory_peak_time", HOW_MOST },
	{ "used_memory*", HOW_SUM },
	{ "maxmemory", HOW_LIMIT },
	{ "allocator_*", HOW_SUM },
	{ "rss_overhead_bytes", HOW_SUM },
	{ "mem_allocator", HOW_SAME },
	{ "mem_*", HOW_SUM },
	{ "lazyfree*", HOW_SUM },
	{ "active_defrag_running", HOW_MOST },
	/* Persistence */
	{ "loading", HOW_LEAST },
	{ "loading_*_bytes", HOW_SUM },
	{ "async_loading", HOW_MOST },
	{ "*_in_progress", HOW_MOST },
	{ "*_status", HOW_STATUS },
	{ "*_consecutive_failures", HOW_MOST },
	{ "*_time_sec", HOW_MOST },
	{ "*_cow_size", HOW_SUM },
	{ "current_cow_peak", HOW_SUM },
	{ "current_save_keys_*", HOW_SUM },
	{ "rdb_last_save_time", HOW_LEAST },
	{ "rdb_changes_since_last_save", HOW_SUM },
	{ "rdb_last_load_keys_*", HOW_SUM },
	{ "rdb_saves", HOW_SUM },
	{ "aof_rewrites", HOW_SUM },
	{ "aof_*_size", HOW_SUM },
	{ "aof_*_length", HOW_SUM },
	{ "aof_*_fsync", HOW_SUM },
	/* Stats */
	{ "total_*", HOW_SUM },
	{ "*_per_sec", HOW_SUM },
	{ "*_kbps", HOW_SUM },
	{ "*_perc", HOW_MOST },
	{ "expire*", HOW_SUM },
	{ "evicted_*", HOW_SUM },
	{ "active_defrag_*", HOW_SUM },
	{ "rejected_connections", HOW_SUM },
	{ "*_disconnections", HOW_SUM },
	{ "acl_access_denied_*", HOW_SUM },
	{ "sync_*", HOW_SUM },
	{ "pubsub*_channels", HOW_SUM },
	{ "pubsub_patterns", HOW_MOST }, /* one pattern may be subscribed on every server */
	{ "tracking_total_*", HOW_SUM },
	{ "io_threaded_*", HOW_SUM },
	{ "eventloop_*", HOW_SUM },
	{ "reply_buffer_*", HOW_SUM },
	{ "unexpected_error_replies", HOW_SUM },
	{ "dump_payload_sanitizations", HOW_SUM },
	{ "latest_fork_usec", HOW_MOST },
	{ "*_max", HOW_MOST },
	{ "*_sum", HOW_SUM },
	{ "*_count", HOW_SUM },
	{ "*_cnt", HOW_SUM },
};

/* Fields that are recomputed from the sums. Each is `dividend` / (`divisor` - `less`), as Redis
 * defines it. `dividend`, `divisor` and `less` hold the names of other fields of INFO. */
static const struct ratio {
	const char *name, *dividend, *divisor, *less;
	bool is_percent;
} ratios[] = {
	{ "used_memory_peak_perc", "used_memory", "used_memory_peak", NULL, true },
	{ "used_memory_dataset_perc", "used_memory_dataset", "used_memory", "used_memory_startup",
	  true },
	{ "mem_fragmentation_ratio", "used_memory_rss", "used_memory", NULL, false },
	{ "allocator_frag_ratio", "allocator_active", "allocator_allocated", NULL, false },
	{ "allocator_rss_ratio", "allocator_resident", "allocator_active", NULL, false },
	{ "rss_overhead_ratio", "used_memory_rss", "allocator_resident", NULL, false },
};

static enum how how_to_join(struct slice name)
{
	for (size_t i = 0; i < sizeof(field_rules) / sizeof(field_rules[0]); i++)
		if (glob_matches(slice_of(field_rules[i].pattern), name, GLOB_EXACT))
			return field_rules[i].how;
	return HOW_SAME;
}

/* Finds a field in the server's current section. All servers have nearly the same fields in the
 * same order, so the line after the previously found field is tried first. */
static bool find_field(struct server_info *server, struct slice name, struct info_line *out)
{
	if (redis_info_next(&server->next, out) && slice_eq(out->name, name)) return true;
	for (server->next = server->section; redis_info_next(&server->next, out);)
		if (slice_eq(out->name, name)) return true;
	return false;
}

/* Parses a number such as "17", "-4096" or "0.25". */
static bool read_number(struct slice value, double *number_out)
{
	char text[NUMBER_CHARS_MAX], *end = NULL;
	if (value.n == 0 || value.n >= sizeof(text)) return false;
	snprintf(text, sizeof(text), "%.*s", (int)value.n, value.p);
	*number_out = strtod(text, &end);
	return end == text + value.n && strspn(text, "-.0123456789") == value.n;
}

static bool is_older(struct slice version, struct slice than)
{
	char a[NUMBER_CHARS_MAX], b[NUMBER_CHARS_MAX];
	snprintf(a, sizeof(a), "%.*s", (int)version.n, version.p);
	snprintf(b, sizeof(b), "%.*s", (int)than.n, than.p);
	return strverscmp(a, b) < 0;
}

struct joined {
	struct slice text; /* the value of one server */
	double number;
};

/* Merges the value `one` into `all`. Returns false if `how` is HOW_SAME and the values differ. */
static bool join_value(enum how how, struct joined *all, struct joined one)
{
	bool replaces = false;
	switch (how) {
	case HOW_SAME: return slice_eq(all->text, one.text);
	case HOW_SUM: all->number += one.number; break;
	case HOW_LIMIT:
		all->number = all->number > 0 && one.number > 0 ? all->number + one.number : 0;
		break;
	case HOW_MOST: replaces = one.number > all->number; break;
	case HOW_LEAST: replaces = one.number < all->number; break;
	case HOW_OLDEST: replaces = is_older(one.text, all->text); break;
	case HOW_STATUS: replaces = !slice_eq(one.text, SLICE("ok")); break;
	}
	if (replaces) *all = one;
	return true;
}

/* Returns false if the servers' values cannot be joined. */
static bool join_field(const struct server_infos *servers, struct slice name, enum how how,
		       struct joined *out)
{
	const bool is_text = how == HOW_SAME || how == HOW_OLDEST || how == HOW_STATUS;
	for (uint32_t i = 0; i < servers->count; i++) {
		struct info_line field;
		if (!find_field(&servers->at[i], name, &field)) return false;
		struct joined one = { .text = field.value };
		if (!is_text && !read_number(field.value, &one.number)) return false;
		if (i == 0) *out = one;
		else if (!join_value(how, out, one)) return false;
	}
	return true;
}

static bool put_ratio(const struct server_infos *servers, const struct ratio *ratio,
		      struct scratch *out)
{
	struct joined dividend = { 0 }, divisor = { 0 }, less = { 0 };
	if (!join_field(servers, slice_of(ratio->dividend), HOW_SUM, &dividend) ||
	    !join_field(servers, slice_of(ratio->divisor), HOW_SUM, &divisor) ||
	    (ratio->less != NULL && !join_field(servers, slice_of(ratio->less), HOW_SUM, &less)) ||
	    divisor.number <= less.number)
		return false;
	const double value = dividend.number / (divisor.number - less.number);
	if (ratio->is_percent) scratch_printf(out, "%.2f%%", value * PERCENT);
	else scratch_printf(out, "%.2f", value);
	return true;
}

/* Appends a size in Redis' format, such as 1.50M. */
static void put_human(double bytes, struct scratch *out)
{
	static const char units[] = "BKMGTP";
	size_t unit = 0;
	for (; bytes >= KIB && units[unit + 1] != '\0'; unit++) bytes /= KIB;
	scratch_printf(out, "%.*f%c", unit == 0 ? 0 : 2, bytes, units[unit]);
}

/* Returns false if the servers' values cannot be joined. */
static bool put_value(const struct server_infos *servers, struct slice name, struct scratch *out)
{
	for (size_t i = 0; i < sizeof(ratios) / sizeof(ratios[0]); i++)
		if (slice_eq(name, slice_of(ratios[i].name)))
			return put_ratio(servers, &ratios[i], out);
	/* A field such as "used_memory_human" is computed from the sum of "used_memory". */
	const bool is_human = glob_matches(SLICE("*_human"), name, GLOB_EXACT);
	if (is_human) name.n -= strlen("_human");
	const enum how how = how_to_join(name);
	const bool is_sum = how == HOW_SUM || how == HOW_LIMIT;
	struct joined all = { 0 };
	if ((is_human && !is_sum) || !join_field(servers, name, how, &all)) return false;
	if (is_human) put_human(all.number, out);
	else if (!is_sum) scratch_puts(out, all.text);
	else if (memchr(all.text.p, '.', all.text.n) != NULL)
		scratch_printf(out, "%.2f", all.number);
	else scratch_printf(out, "%.0f", all.number);
	return true;
}

/* --- sections ------------------------------------------------------------------------------ */

static void put_fields(const struct server_infos *servers, struct scratch *out)
{
	struct info_line field;
	for (struct slice rest = servers->at[0].section; redis_info_next(&rest, &field);) {
		const size_t begin = out->n;
		scratch_puts(out, field.name);
		scratch_puts(out, SLICE(":"));
		bool has_value = true;
		if (servers->count == 1) scratch_puts(out, field.value);
		else has_value = put_value(servers, field.name, out);
		if (has_value) scratch_puts(out, SLICE("\r\n"));
		else out->n = begin;
	}
}

/* Sums the section Commandstats. A server lists only the commands that it has run, so the names are
 * collected from all servers. */
static void put_commands(const struct server_infos *servers, struct scratch *out)
{
	struct scratch lines = { 0 };
	struct info_line line;
	for (uint32_t first = 0; first < servers->count && lines.n < SECTION_BYTES_MAX; first++) {
		for (struct slice rest = servers->at[first].section;
		     redis_info_next(&rest, &line);) {
			if (redis_info_field(scratch_slice(&lines), line.name).p != NULL) continue;
			uint64_t calls = 0, us = 0;
			for (uint32_t i = first; i < servers->count; i++) {
				const struct slice value =
				    redis_info_field(servers->at[i].section, line.name);
				calls += redis_info_part(value, "calls");
				us += redis_info_part(value, "usec");
			}
			scratch_puts(&lines, line.name);
			scratch_printf(&lines, ":calls=%llu,usec=%llu\r\n", (ull)calls, (ull)us);
		}
	}
	scratch_puts(out, scratch_slice(&lines));
	scratch_fini(&lines);
}

/* Appends the sums of the counts that newer servers give after `avg_ttl`, such as `subexpiry`. */
static void put_further_counts(const struct server_infos *servers, struct slice database,
			       struct slice first_value, struct scratch *out)
{
	char *text = xstrndup(first_value.p, first_value.n), *rest = strstr(text, "avg_ttl=");
	strsep(&rest, ",");
	for (char *pair = NULL; (pair = strsep(&rest, ",")) != NULL;) {
		const char *name = strsep(&pair, "=");
		uint64_t sum = 0;
		for (uint32_t i = 0; i < servers->count; i++)
			sum += redis_info_part(redis_info_field(servers->at[i].section, database),
					       name);
		scratch_printf(out, ",%s=%llu", name, (ull)sum);
	}
	free(text);
}

static void put_database(const struct server_infos *servers, uint32_t number, struct scratch *out)
{
	char name[NUMBER_CHARS_MAX];
	snprintf(name, sizeof(name), "db%u", number);
	uint64_t keys = 0, expires = 0;
	double ttl_ms = 0;
	struct slice first_value = { 0 };
	for (uint32_t i = 0; i < servers->count; i++) {
		struct server_info *server = &servers->at[i];
		struct info_line line;
		struct info_database db;
		if (!find_field(server, slice_of(name), &line) || !redis_info_database(&line, &db))
			continue;
		if (first_value.p == NULL) first_value = line.value;
		if (server->keys >= 0) db.keys = (uint64_t)server->keys;
		if (db.expires > db.keys) db.expires = db.keys;
		keys += db.keys;
		expires += db.expires;
		ttl_ms += (double)db.avg_ttl_ms * (double)db.expires;
	}
	if (keys == 0) return;
	scratch_printf(out, "db0:keys=%llu,expires=%llu,avg_ttl=%.0f", (ull)keys, (ull)expires,
		       expires > 0 ? ttl_ms / (double)expires : 0);
	put_further_counts(servers, slice_of(name), first_value, out);
	scratch_puts(out, SLICE("\r\n"));
}

static void put_keyspace(const struct server_infos *servers, struct scratch *out)
{
	const bool has_all = servers->db == INFO_ALL_DATABASES;
	struct slice rest = servers->at[0].section;
	struct info_database db;
	put_database(servers, has_all ? 0 : servers->db, out);
	for (struct info_line line; has_all && redis_info_next(&rest, &line);)
		if (redis_info_database(&line, &db) && db.number != 0)
			scratch_printf(out, "%.*s:%.*s\r\n", (int)line.name.n, line.name.p,
				       (int)line.value.n, line.value.p);
}

static const struct {
	const char *title;
	void (*put)(const struct server_infos *servers, struct scratch *out);
} sections[] = {
	{ "Server", put_fields }, { "Memory", put_fields },	    { "Persistence", put_fields },
	{ "Stats", put_fields },  { "Commandstats", put_commands }, { "Keyspace", put_keyspace },
};

/* Makes `title` the current section of each server. Returns false if no server has that section. */
static bool enter_section(const struct server_infos *servers, const char *title)
{
	bool is_there = false;
	for (uint32_t i = 0; i < servers->count; i++) {
		struct slice section = redis_info_section(servers->at[i].text, title);
		/* Truncate the section, because the time to merge it grows with the square of its
		 * size. */
		if (section.n > SECTION_BYTES_MAX) {
			const char *last = memrchr(section.p, '\n', SECTION_BYTES_MAX);
			section.n = last != NULL ? (size_t)(last + 1 - section.p) : 0;
		}
		servers->at[i].section = servers->at[i].next = section;
		is_there |= section.p != NULL;
	}
	return is_there;
}

void info_sums_put(struct slice replies, uint32_t db, struct scratch *out)
{
	struct server_infos servers = { .db = db };
	while (replies.n > 0) {
		const struct slice reply = resp_next_value(&replies);
		if (servers.count > 0 && resp_integer(reply, &servers.at[servers.count - 1].keys))
			continue;
		servers.at = xreallocarray(servers.at, servers.count + 1, sizeof(*servers.at));
		servers.at[servers.count++] =
		    (struct server_info){ .text = redis_info_text(reply), .keys = -1 };
	}
	for (size_t i = 0; servers.count > 0 && i < sizeof(sections) / sizeof(sections[0]); i++) {
		if (!enter_section(&servers, sections[i].title)) continue;
		scratch_printf(out, "# %s\r\n", sections[i].title);
		sections[i].put(&servers, out);
	}
	free(servers.at);
}

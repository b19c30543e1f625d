#include "agent/coordinate/transition/survey_warnings.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/scratch.h"
#include "common/proto/redis/redis_version.h"

enum { CLOCK_WARNING_MS = 5000 };

struct warning_text {
	const struct surveyed *servers, *end;
	char *text;
};

__attribute__((format(printf, 2, 3))) static void add_warning(const struct warning_text *n,
							      const char *format, ...)
{
	if (n->text[0]) strlcat(n->text, "\n", SURVEY_WARNINGS_MAX);
	const size_t at = strlen(n->text);
	va_list args;
	va_start(args, format);
	vsnprintf(n->text + at, SURVEY_WARNINGS_MAX - at, format, args);
	va_end(args);
}

/* True if the server has run all test commands. Only then is it known which features it has. */
static bool was_tried(const struct surveyed *f)
{
	return f->answers && !redis_lacks(&f->lacks, NEED_ALWAYS);
}

static const struct surveyed *first_with(const struct warning_text *n, enum redis_need need,
					 bool lacking)
{
	for (const struct surveyed *f = n->servers; f < n->end; f++)
		if (was_tried(f) && redis_lacks(&f->lacks, need) == lacking) return f;
	return NULL;
}

static void warn_of_lack(const struct warning_text *n, enum redis_need need,
			 const char *consequence)
{
	const struct surveyed *f = first_with(n, need, true);
	if (f) add_warning(n, "%.60s has no %s: %s", f->name, f->lacks.commands[need], consequence);
}

static void warn_of_clocks(const struct warning_text *n)
{
	for (const struct surveyed *f = n->servers; f < n->end; f++) {
		if (!f->answers || llabs(f->clock_ms) < CLOCK_WARNING_MS) continue;
		add_warning(n, "the clock of %.60s is %lld s %s that of the coordinator", f->name,
			    llabs(f->clock_ms) / 1000LL, f->clock_ms > 0 ? "ahead of" : "behind");
		return;
	}
}

static void warn_of_dumps(const struct warning_text *n)
{
	static const char by_contents[] = "keys are copied by value";
	warn_of_lack(n, NEED_DUMPS, by_contents);
	for (const struct surveyed *f = n->servers; f < n->end; f++) {
		if (!f->cannot_read) continue;
		add_warning(n, "%.60s (version %s) cannot read the dumps of %.60s: %s", f->name,
			    f->version[0] ? f->version : "unknown", f->cannot_read, by_contents);
		return;
	}
}

/* Returns the name of a Redis module that `a` has and `b` does not have, or an empty slice. */
static struct slice module_only_at(const struct surveyed *a, const struct surveyed *b)
{
	if (!a->modules_known || !b->modules_known) return (struct slice){ 0 };
	for (const char *p = a->modules; p[0] && p[1];) {
		const size_t n = strcspn(p + 1, " ");
		if (!memmem(b->modules, strlen(b->modules), p, n + 2))
			return (struct slice){ p + 1, n };
		p += n + 1;
	}
	return (struct slice){ 0 };
}

static void warn_of_modules(const struct warning_text *n)
{
	for (const struct surveyed *a = n->servers; a < n->end; a++) {
		for (const struct surveyed *b = n->servers; b < n->end; b++) {
			const struct slice name = module_only_at(a, b);
			if (name.n == 0) continue;
			add_warning(
			    n,
			    "%.60s does not have the module %.*s of %.60s: its types cannot move "
			    "there",
			    b->name, (int)name.n, name.p, a->name);
			return;
		}
	}
}

static void warn_of_differences(const struct warning_text *n)
{
	if (first_with(n, NEED_FIELD_TTLS, false))
		warn_of_lack(n, NEED_FIELD_TTLS, "hashes whose fields have TTLs cannot move there");
	if (first_with(n, NEED_MEMBER_TTLS, false))
		warn_of_lack(n, NEED_MEMBER_TTLS, "sets whose members have TTLs cannot move there");
	if (first_with(n, NEED_BLESS, false))
		warn_of_lack(n, NEED_BLESS, "blessed keys cannot move there");
	if (first_with(n, NEED_FUNCTIONS, false))
		warn_of_lack(n, NEED_FUNCTIONS, "function libraries are not copied from or to it");
	warn_of_modules(n);
}

static void warn_of_versions(const struct warning_text *n)
{
	for (const struct surveyed *f = n->servers; f < n->end; f++) {
		if (!redis_version_is_newer_than_table(slice_of(f->version), f->is_valkey))
			continue;
		add_warning(
		    n,
		    "%.60s runs %s %s, which is newer than this Twinring: large keys may lose "
		    "attributes that it does not know",
		    f->name, f->is_valkey ? "Valkey" : "Redis", f->version);
		return;
	}
}

static void warn_of_settings(const struct warning_text *n)
{
	for (const struct surveyed *f = n->servers; f < n->end; f++) {
		if (!f->other_settings[0]) continue;
		add_warning(n, "%.60s has other settings than the pool's servers: %s", f->name,
			    f->other_settings);
		return;
	}
}

static void warn_of_sizes(const struct warning_text *n)
{
	for (const struct surveyed *f = n->servers; f < n->end; f++) {
		if (f->worse_settings[0] == '\0') continue;
		add_warning(n, "%.60s %s", f->name, f->worse_settings);
		return;
	}
}

static void warn_of_events(const struct warning_text *n)
{
	for (const struct surveyed *f = n->servers; f < n->end; f++) {
		if (!f->has_events) continue;
		warn_of_lack(n, NEED_QUIET,
			     "subscribers get the keyspace notifications of the move");
		return;
	}
}

static void warn_of_usage(const struct warning_text *n)
{
	for (const struct surveyed *f = n->servers; f < n->end; f++) {
		if (!strstr(f->policy, "-lru") && !strstr(f->policy, "-lfu")) continue;
		warn_of_lack(n, NEED_USAGE, "the keys that leave it count as recently used");
		return;
	}
}

static void warn_of_snapshots(const struct warning_text *n)
{
	for (const struct surveyed *f = n->servers; f < n->end; f++) {
		if (!redis_lacks(&f->lacks, NEED_SNAPSHOTS) || f->persistence == PERSISTENCE_NONE)
			continue;
		add_warning(
		    n,
		    "%.60s has no BGSAVE: without appendonly, keys that move there are on its disk "
		    "only after its next snapshot",
		    f->name);
		return;
	}
}

void survey_warnings(const struct surveyed *servers, uint32_t count, bool store,
		     char out[SURVEY_WARNINGS_MAX])
{
	const struct warning_text n = { servers, servers + count, out };
	warn_of_clocks(&n);
	warn_of_versions(&n);
	warn_of_dumps(&n);
	warn_of_differences(&n);
	warn_of_lack(
	    &n, NEED_TRACKING,
	    "a client's script on moving keys may wait while the coordinator scans the server");
	warn_of_events(&n);
	warn_of_usage(&n);
	warn_of_sizes(&n);
	warn_of_settings(&n);
	if (!store) return;
	warn_of_lack(
	    &n, NEED_KILL,
	    "stop proxies that run without their agent, as the coordinator cannot disconnect them");
	warn_of_lack(&n, NEED_INFO, "check yourself that it evicts no keys and writes to disk");
	warn_of_snapshots(&n);
}

json_t *survey_warnings_list(const char *lines)
{
	json_t *list = json_array();
	while (*lines != '\0') {
		const size_t n = strcspn(lines, "\n");
		json_array_append_new(list, json_stringn(lines, n));
		lines += n + (lines[n] != '\0');
	}
	return list;
}

json_t *survey_warnings_text(const char *lines)
{
	if (*lines == '\0') return json_null();
	struct scratch text = { 0 };
	for (; *lines != '\0'; lines++) {
		if (*lines == '\n') scratch_puts(&text, SLICE("; "));
		else scratch_put(&text, lines, 1);
	}
	json_t *out = json_stringn(text.p, text.n);
	scratch_fini(&text);
	return out;
}

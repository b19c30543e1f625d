#include "agent/ctl/sentinel/sentinel_file.h"

#include <strings.h>

#include "common/net/net.h"

/* sentinel monitor NAME HOST PORT QUORUM */
enum { MONITOR_NAME = 2, MONITOR_QUORUM = 5, MONITOR_WORDS = 6 };

static const char *const outdated_options[] = { "config-epoch", "current-epoch", "leader-epoch",
						"known-replica", "known-slave" };

struct config_line {
	const char *text;
	struct texts words;
};

/* Takes the next line from *rest. False: there is none. */
static bool next_line(struct arena *a, struct slice *rest, struct config_line *out)
{
	if (rest->n == 0) return false;
	const char *end = memchr(rest->p, '\n', rest->n);
	const size_t length = end != NULL ? (size_t)(end - rest->p) : rest->n;
	const size_t taken = end != NULL ? length + 1 : length;
	*out = (struct config_line){ .text = arena_printf(a, "%.*s", (int)length, rest->p) };
	*rest = (struct slice){ rest->p + taken, rest->n - taken };
	char *unread = (char *)arena_text(a, out->text);
	for (const char *word; (word = strsep(&unread, " \t\r\"")) != NULL;)
		if (*word != '\0') texts_add(a, &out->words, word);
	return true;
}

static bool sets(const struct config_line *line, const char *option)
{
	return line->words.count > 2 && strcasecmp(line->words.items[0], "sentinel") == 0 &&
	       strcasecmp(line->words.items[1], option) == 0;
}

static bool is_monitor(const struct config_line *line)
{
	return sets(line, "monitor") && line->words.count == MONITOR_WORDS;
}

static bool is_outdated(const struct config_line *line)
{
	for (size_t i = 0; i < sizeof(outdated_options) / sizeof(*outdated_options); i++)
		if (sets(line, outdated_options[i])) return true;
	return false;
}

struct monitored_masters sentinel_file_masters(struct arena *a, struct slice text)
{
	struct monitored_masters masters = { 0 };
	for (struct config_line line; next_line(a, &text, &line);)
		if (is_monitor(&line))
			array_add(a, &masters)->name = line.words.items[MONITOR_NAME];
	return masters;
}

static bool has_host_name(struct monitored_masters masters)
{
	struct net_addr addr;
	array_each (m, masters)
		if (!net_addr_numeric(m->primary.host, m->primary.port, &addr)) return true;
	return false;
}

const char *sentinel_file_refresh(struct arena *a, struct slice text,
				  struct monitored_masters masters, uint64_t epoch)
{
	const bool must_resolve = has_host_name(masters);
	struct scratch out = { 0 };
	if (must_resolve) scratch_puts(&out, SLICE("sentinel resolve-hostnames yes\n"));
	for (struct config_line line; next_line(a, &text, &line);) {
		if (is_outdated(&line) || (must_resolve && sets(&line, "resolve-hostnames")))
			continue;
		if (!is_monitor(&line)) {
			scratch_printf(&out, "%s\n", line.text);
			continue;
		}
		const struct monitored_master *m =
		    array_find(masters, line.words.items[MONITOR_NAME]);
		scratch_printf(&out, "sentinel monitor %s %s %u %s\n", m->name, m->primary.host,
			       m->primary.port, line.words.items[MONITOR_QUORUM]);
		scratch_printf(&out, "sentinel config-epoch %s %llu\n", m->name,
			       (unsigned long long)epoch);
	}
	return arena_take(a, &out);
}

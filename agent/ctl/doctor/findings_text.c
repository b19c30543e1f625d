#include "agent/ctl/doctor/findings_text.h"

#include <math.h>

#include "agent/view/out.h"

enum { NAMES_MAX = 4 }; /* the most server names to print in one sentence */

static const struct {
	const char *verdict, *label;
	enum verdict_color color;
	const char *text; /* printed after the label in a pool's heading */
} styles[] = {
	{ "in_place", "OK", COLOR_GREEN, "the keys are in place" },
	{ "leftovers", "OK", COLOR_GREEN, "the keys are in place, except for leftovers" },
	{ "no_ring", "OK", COLOR_GREEN, "this distribution gives Twinring no placement to check" },
	{ "empty", "UNKNOWN", COLOR_YELLOW, "there are no keys to check" },
	{ "too_few_keys", "UNKNOWN", COLOR_YELLOW, "the sample is too small to tell" },
	{ "strays", "WARNING", COLOR_YELLOW, "the ring fits, but some keys are not in place" },
	{ "other_servers", "WARNING", COLOR_YELLOW,
	  "the running proxy may have other servers, names or weights than this file" },
	{ "not_sampled", "INCOMPLETE", COLOR_RED, "not all servers could be sampled" },
	{ "misplaced", "DO NOT SWITCH", COLOR_RED,
	  "neither this ring nor another one fits the keys" },
	{ "other_database", "DO NOT SWITCH", COLOR_RED,
	  "with redis_auth, twemproxy keeps the keys in database 0: remove redis_db" },
	{ "other_ring", "DO NOT SWITCH", COLOR_RED, "other settings find more keys" },
};

static size_t style_of(const json_t *judged)
{
	size_t i = 0;
	while (i + 1 < sizeof(styles) / sizeof(styles[0]) &&
	       strcmp(styles[i].verdict, out_string(judged, "verdict")) != 0)
		i++;
	return i;
}

/* Never round to 100 % or to 0 %: those values mean exactly all, and exactly none. */
static double percent(json_int_t part, json_int_t all)
{
	const double exact = all > 0 ? 100.0 * (double)part / (double)all : 0;
	if (part > 0 && exact < 0.1) return 0.1;
	return part < all && exact > 99.9 ? 99.9 : exact;
}

static void put_names(const json_t *names, struct scratch *out)
{
	const size_t count = json_array_size(names);
	for (size_t i = 0; i < count && i < NAMES_MAX; i++)
		scratch_printf(out, "%s%s", i > 0 ? ", " : "",
			       json_string_value(json_array_get(names, i)));
	if (count > NAMES_MAX) scratch_printf(out, " and %zu more", count - NAMES_MAX);
}

static void put_size(json_int_t bytes, struct scratch *out)
{
	static const char *const units[] = { "KiB", "MiB", "GiB", "TiB" };
	double amount = (double)bytes / 1024;
	size_t unit = 0;
	for (; amount >= 1024 && unit + 1 < sizeof(units) / sizeof(units[0]); unit++)
		amount /= 1024;
	scratch_printf(out, "%.1f %s", amount, units[unit]);
}

/* Print the text as an indented line, and free it. */
static void print_line(struct scratch *text)
{
	if (text->n > 0) out_line("  %.*s", (int)text->n, text->p);
	scratch_fini(text);
}

/* --- keys ---------------------------------------------------------------------------------- */

static void print_other_ring(const json_t *other, json_int_t sampled)
{
	struct scratch text = { 0 };
	const char *name = NULL, *joint = "With ";
	json_t *value = NULL;
	json_object_foreach (json_object_get(other, "settings"), name, value) {
		const char *word = json_string_value(value);
		scratch_printf(&text, "%s", joint);
		joint = " and ";
		if (strcmp(name, "server_names") == 0)
			scratch_printf(&text, strcmp(word, "none") == 0
						  ? "no names for the servers"
						  : "HOST:PORT as each server's name");
		else if (strcmp(name, "hash_tag") != 0) scratch_printf(&text, "%s: %s", name, word);
		else if (word[0] != '\0') scratch_printf(&text, "hash_tag: \"%s\"", word);
		else scratch_printf(&text, "no hash_tag");
	}
	scratch_printf(&text, ", it would find %.1f %%.",
		       percent(out_integer(other, "in_place"), sampled));
	print_line(&text);
}

static void print_placement(const json_t *pool)
{
	const json_t *keys = json_object_get(pool, "keys"),
		     *other = json_object_get(pool, "other_ring");
	const json_int_t sampled = out_integer(keys, "sampled"),
			 found = out_integer(keys, "in_place");
	const json_int_t shared = out_integer(keys, "of_other_pools"),
			 left = out_integer(keys, "leftovers"),
			 rest = out_integer(keys, "unexplained");
	if (sampled == 0) return;
	out_line("  Twinring would find %lld of %lld sampled keys (%.1f %%).", found, sampled,
		 percent(found, sampled));
	const double share = json_number_value(json_object_get(pool, "found_percent"));
	if (fabs(share - percent(found, sampled)) >= 1)
		out_line("  That is about %.0f %% of this pool's keys, if each key counts once.",
			 floor(share));
	if (json_is_object(other)) print_other_ring(other, sampled);
	if (shared > 0)
		out_line("  %.1f %% belong to other pools on the same servers.",
			 percent(shared, sampled));
	if (left > 0) {
		struct scratch text = { 0 };
		scratch_printf(&text, "%.1f %% are leftovers from a time when the ring lacked ",
			       percent(left, sampled));
		put_names(json_object_get(pool, "were_out"), &text);
		scratch_printf(&text, " (ejected, or not added yet).");
		print_line(&text);
	}
	if (rest > 0 && !json_is_object(other))
		out_line(
		    "  %.1f %% are unexplained. Other clients, names, weights or routes may have "
		    "placed them.",
		    percent(rest, sampled));
}

static void print_examples(const json_t *pool)
{
	size_t i = 0;
	const json_t *key = NULL;
	json_array_foreach (json_object_get(pool, "examples"), i, key) {
		const char *owner = out_string(key, "expected_at");
		out_line("    \"%s\" is on %s, %s%s%s", out_string(key, "key"),
			 out_string(key, "server"),
			 owner[0] != '\0' ? "not on " : "where no route leads it", owner,
			 json_is_true(json_object_get(key, "is_leftover")) ? " (leftover)" : "");
	}
}

static void print_spread(const json_t *pool)
{
	static const char *const amounts[] = { "keys", "memory" };
	const json_t *growth = json_object_get(pool, "one_more_server");
	struct scratch text = { 0 };
	for (size_t i = 0; i < sizeof(amounts) / sizeof(amounts[0]); i++) {
		const json_t *top = json_object_get(json_object_get(pool, "spread"), amounts[i]);
		if (!json_is_object(top)) continue;
		scratch_printf(&text, "%s%s has %.2f times its share of %s",
			       text.n == 0 ? "Fullest: " : "; ", out_string(top, "server"),
			       json_number_value(json_object_get(top, "ratio")), amounts[i]);
	}
	if (text.n > 0) scratch_puts(&text, SLICE("."));
	print_line(&text);
	if (!json_is_object(growth)) return;
	scratch_printf(&text, "One more server would move %.1f %% of the keys",
		       json_number_value(json_object_get(growth, "percent")));
	if (out_integer(growth, "keys") > 0)
		scratch_printf(&text, ": about %lld", out_integer(growth, "keys"));
	if (out_integer(growth, "keys") > 0 && out_integer(growth, "bytes") > 0) {
		scratch_puts(&text, SLICE(", or "));
		put_size(out_integer(growth, "bytes"), &text);
	}
	scratch_puts(&text, SLICE("."));
	print_line(&text);
}

/* --- servers ------------------------------------------------------------------------------- */

static void print_table(const json_t *servers)
{
	static const char *const headings[] = { "  SERVER", "ADDRESS", "VERSION", "KEYS",
						"MEMORY",   "SAMPLED", "IN PLACE" };
	struct table t;
	size_t i = 0;
	const json_t *s = NULL;
	if (json_array_size(servers) == 0) return;
	table_begin(&t, headings, sizeof(headings) / sizeof(headings[0]));
	json_array_foreach (servers, i, s) {
		struct scratch size = { 0 };
		const json_int_t sampled = out_integer(s, "sampled");
		table_printf(&t, "  %s", out_string(s, "name"));
		table_text(&t, out_string(s, "address"));
		table_text(&t, json_is_true(json_object_get(s, "answers"))
				   ? out_string(s, "version")
				   : "no answer");
		table_json(&t, json_object_get(s, "keys"));
		if (json_is_integer(json_object_get(s, "memory_bytes")))
			put_size(out_integer(s, "memory_bytes"), &size);
		scratch_put(&size, "", 1);
		table_text(&t, size.p);
		table_printf(&t, "%lld", sampled);
		if (sampled > 0 && json_is_integer(json_object_get(s, "in_place")))
			table_printf(&t, "%.1f %%", percent(out_integer(s, "in_place"), sampled));
		else table_text(&t, NULL);
		scratch_fini(&size);
	}
	table_print(&t, "");
}

/* Record that the message `text` applies to `server`. Takes ownership of `text`. `messages` maps
 * each message to the names of its servers, so that each message is printed only once. */
static void record_server(json_t *messages, json_t *text, const json_t *server)
{
	const char *key = json_string_value(text);
	if (json_object_get(messages, key) == NULL)
		json_object_set_new(messages, key, json_array());
	json_array_append(json_object_get(messages, key), json_object_get(server, "name"));
	json_decref(text);
}

static void print_messages(const json_t *servers)
{
	json_t *messages = json_object(), *names = NULL;
	const json_t *s = NULL, *limit = NULL;
	const char *message = NULL;
	size_t i = 0, k = 0;
	json_array_foreach (servers, i, s) {
		if (out_string(s, "error")[0] != '\0')
			record_server(messages,
				      json_sprintf("not sampled: %s", out_string(s, "error")), s);
		else if (json_is_false(json_object_get(s, "rights_known")))
			record_server(messages,
				      json_string("rights unknown: ACL DRYRUN is not available"),
				      s);
		json_array_foreach (json_object_get(s, "ruled_out"), k, limit)
			record_server(messages,
				      json_sprintf("rules out %s: %s", out_string(limit, "feature"),
						   out_string(limit, "why")),
				      s);
	}
	json_object_foreach (messages, message, names) {
		struct scratch text = { 0 };
		if (json_array_size(names) > 1 &&
		    json_array_size(names) == json_array_size(servers))
			scratch_puts(&text, SLICE("Each server"));
		else put_names(names, &text);
		scratch_printf(&text, ": %s", message);
		print_line(&text);
	}
	json_decref(messages);
}

/* --- the whole ----------------------------------------------------------------------------- */

static void print_pool(const json_t *pool)
{
	const size_t style = style_of(pool);
	const json_t *difference = NULL;
	size_t i = 0;
	out_part(COLOR_NONE, "\nPool %s: ", out_string(pool, "pool"));
	out_part(styles[style].color, "%s", styles[style].label);
	out_line(", %s.", styles[style].text);
	if (out_string(pool, "error")[0] != '\0')
		out_line("  DNS has named no servers: %s", out_string(pool, "error"));
	print_placement(pool);
	print_examples(pool);
	print_table(json_object_get(pool, "servers"));
	print_messages(json_object_get(pool, "servers"));
	print_spread(pool);
	json_array_foreach (json_object_get(pool, "differences"), i, difference) {
		if (i == 0) out_line("  Settings that behave differently:");
		out_line("    %s: %s.", out_string(difference, "setting"),
			 out_string(difference, "text"));
	}
}

static void print_unused(const json_t *names)
{
	struct scratch text = { 0 };
	put_names(names, &text);
	if (text.n > 0)
		out_line("\nNot checked, because no listener or route uses them as pools: %.*s.",
			 (int)text.n, text.p);
	scratch_fini(&text);
}

void findings_print(const json_t *findings)
{
	const size_t style = style_of(findings);
	const json_t *item = NULL;
	size_t i = 0;
	out_part(styles[style].color, "%s", styles[style].label);
	out_line(": %s.", out_string(findings, "summary"));
	json_array_foreach (json_object_get(findings, "pools"), i, item) print_pool(item);
	print_unused(json_object_get(findings, "unused_pools"));
	json_array_foreach (json_object_get(findings, "warnings"), i, item) {
		if (i == 0) out_line("\nWarnings about the file:");
		out_line("  %s: %s", out_string(item, "where"), out_string(item, "why"));
	}
	if (out_string(findings, "next")[0] != '\0')
		out_line("\nNext, %s", out_string(findings, "next"));
}

#include "common/model/usage/findings.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "common/model/usage/figure.h"
#include "common/model/usage/hot_key_help.h"
#include "common/model/usage/slow_server.h"

enum {
	/* A pool gets at most this many findings of each kind. Findings about slow servers have no
	 * limit. */
	OF_A_KIND_MAX = 2,
	SLOW_MEAN_US = 10000,
	HOT_PERCENT = 10,
	HOT_RIVALS_MAX = 3,
	HOT_PER_S = 5,
	SAMPLES_LEAST = 10,
	LARGE_BYTES = 100000,
	BUSY_PERCENT = 50,
	BUSY_PER_S = 100,
};

/* The state while the findings of one pool are written. */
struct writer {
	const json_t *usage;
	const char *pool;
	const json_t *figures; /* the pool's entry in the report's "pools" */
	json_t *findings;
	struct scratch text;
	bool hides_key; /* `text` has a key that usage_hide_keys() has replaced */
};

/* Returns this pool's next entry in the report's array `list`, or NULL. *place is the cursor. */
static const json_t *next_entry(const struct writer *w, const char *list, size_t *place)
{
	const json_t *all = json_object_get(w->usage, list);
	while (*place < json_array_size(all)) {
		const json_t *entry = json_array_get(all, (*place)++);
		if (strcmp(figure_text_of(entry, "pool"), w->pool) == 0) return entry;
	}
	return NULL;
}

static void put_named(struct writer *w, const char *word, const json_t *entry, const char *key)
{
	const char *name = figure_text_of(entry, key);
	if (*name != '\0') scratch_printf(&w->text, "%s%s", word, name);
}

/* Add w->text to the findings, and clear it for the next finding. If the report's `entry` lists
 * hosts, the finding ends with their names, as in ", on web1". `entry` may be NULL. */
static void end_line(struct writer *w, const char *kind, const json_t *entry)
{
	struct arena a = { 0 };
	struct texts hosts = { 0 };
	const json_t *host = NULL;
	size_t i = 0;
	json_array_foreach (json_object_get(entry, "hosts"), i, host)
		texts_add(&a, &hosts, text_or(json_string_value(host), "?"));
	scratch_printf(&w->text, "%s", figure_on_hosts(&a, hosts));
	json_array_append_new(w->findings, json_pack("{s:s, s:s, s:s%}", "pool", w->pool, "kind",
						     kind, "text", w->text.p, w->text.n));
	if (w->hides_key)
		json_object_set_new(json_array_get(w->findings, json_array_size(w->findings) - 1),
				    "is_hidden", json_true());
	w->hides_key = false;
	arena_fini(&a);
	scratch_clear(&w->text);
}

static void put_key(struct writer *w, const json_t *entry)
{
	put_named(w, ", key ", entry, "key");
	w->hides_key |= json_is_true(json_object_get(entry, "is_hidden"));
	if (figure_of(entry, "keys") > 1)
		scratch_printf(&w->text, " and %.0f more", figure_of(entry, "keys") - 1);
}

/* --- what is slow -------------------------------------------------------------------------- */

static void find_servers(struct writer *w)
{
	struct arena a = { 0 };
	const struct slow_servers servers = slow_servers_read(
	    &a, json_object_get(json_object_get(w->usage, "slow_servers"), w->pool));
	array_each (slow, servers) {
		scratch_printf(&w->text, "%s", slow_server_sentence(&a, slow));
		end_line(w, "server", NULL);
	}
	arena_fini(&a);
}

static bool is_script(const json_t *entry)
{
	const char *command = figure_text_of(entry, "command");
	return strncmp(command, "eval", 4) == 0 || strncmp(command, "fcall", 5) == 0;
}

static void put_slow_request(struct writer *w, const json_t *request)
{
	scratch_printf(&w->text, " took %s", figure_ms(figure_of(request, "took_us")).text);
	put_named(w, ", script ", request, "script");
	put_key(w, request);
	put_named(w, ", server ", request, "server");
	put_named(w, ", client ", request, "client_text");
	put_named(w, ", error: ", request, "error");
}

/* Returns the slowest request with this command, or with any command if `command` is NULL. Returns
 * NULL if the report lists no such request. */
static const json_t *slowest_of(const struct writer *w, const char *command)
{
	const json_t *request = NULL;
	/* In the list of slow requests, EXEC is called "transaction". */
	if (command != NULL && strcmp(command, "exec") == 0) command = "transaction";
	for (size_t i = 0; (request = next_entry(w, "slowest", &i)) != NULL;)
		if (command == NULL || strcmp(figure_text_of(request, "command"), command) == 0)
			break;
	return request;
}

/* Iterates over the commands whose mean latency is at least SLOW_MEAN_US, the slowest first. Pass
 * NULL as `above` in the first call, and the previous result in later calls. Returns NULL at the
 * end. `scripts` selects either the scripts or all other commands. */
static const json_t *next_slow_command(const struct writer *w, bool scripts, const json_t *above)
{
	const json_t *found = NULL, *c = NULL;
	for (size_t i = 0; (c = next_entry(w, "commands", &i)) != NULL;) {
		const double mean_us = figure_of(c, "mean_us");
		if (is_script(c) != scripts || mean_us < SLOW_MEAN_US) continue;
		if (above != NULL && mean_us >= figure_of(above, "mean_us")) continue;
		if (mean_us > figure_of(found, "mean_us")) found = c;
	}
	return found;
}

/* Add findings for slow commands or scripts. Returns true if one of these findings names the pool's
 * slowest request. */
static bool find_commands(struct writer *w, bool scripts)
{
	const json_t *c = NULL;
	bool has_slowest = false;
	for (int n = 0; n < OF_A_KIND_MAX && (c = next_slow_command(w, scripts, c)) != NULL; n++) {
		const json_t *slowest = slowest_of(w, figure_text_of(c, "command"));
		scratch_printf(&w->text, "%s takes %s on average, %s calls/s",
			       figure_text_of(c, "command"),
			       figure_ms(figure_of(c, "mean_us")).text,
			       figure_rate(figure_of(c, "per_s")).text);
		if (slowest != NULL) {
			scratch_printf(&w->text, "; the slowest");
			put_slow_request(w, slowest);
			has_slowest |= slowest == slowest_of(w, NULL);
		}
		end_line(w, scripts ? "script" : "command", slowest != NULL ? slowest : c);
	}
	return has_slowest;
}

/* Add a finding for the slowest single request. find_commands() can miss such a request, because
 * one slow call among many quick ones hardly changes the command's mean latency. */
static void find_slowest(struct writer *w)
{
	const json_t *request = slowest_of(w, NULL);
	if (request == NULL) return;
	scratch_printf(&w->text, "the slowest: %s", figure_text_of(request, "command"));
	put_slow_request(w, request);
	end_line(w, is_script(request) ? "script" : "request", request);
}

/* --- what is heavy ------------------------------------------------------------------------- */

/* True if the key has at least HOT_PERCENT of the requests. If the key has at most HOT_RIVALS_MAX
 * rivals, 1 % is enough. A rival is another key that gets at least a third as many requests. */
static bool stands_out(const struct writer *w, const json_t *key)
{
	const double percent = figure_of(key, "percent");
	const json_t *other = NULL;
	int rivals = 0;
	for (size_t i = 0; (other = next_entry(w, "hot", &i)) != NULL;)
		rivals += other != key && figure_of(other, "percent") * 3 >= percent;
	return percent >= HOT_PERCENT || (percent >= 1 && rivals <= HOT_RIVALS_MAX);
}

/* Attach the advice `help` to the latest finding. If the finding before that already has the same
 * advice, attach nothing. Takes over the reference to `help`. */
static void add_help(struct writer *w, json_t *help)
{
	const size_t count = json_array_size(w->findings);
	const json_t *before = count > 1 ? json_array_get(w->findings, count - 2) : NULL;
	if (help != NULL && !json_equal(help, json_object_get(before, "help")))
		json_object_set(json_array_get(w->findings, count - 1), "help", help);
	json_decref(help);
}

static void find_keys(struct writer *w)
{
	const json_t *key = NULL;
	size_t i = 0;
	for (int n = 0; n < OF_A_KIND_MAX && (key = next_entry(w, "hot", &i)) != NULL; n++) {
		if (!stands_out(w, key) || figure_of(key, "per_s") < HOT_PER_S ||
		    figure_of(key, "samples") < SAMPLES_LEAST)
			continue;
		scratch_printf(&w->text, "%s is hot: %.0f %% of all keys, %s requests/s",
			       figure_text_of(key, "key"), figure_of(key, "percent"),
			       figure_rate(figure_of(key, "per_s")).text);
		w->hides_key = json_is_true(json_object_get(key, "is_hidden"));
		put_named(w, ", server ", key, "server");
		if (strcmp(figure_text_of(key, "local_cache"), "on") == 0)
			scratch_printf(&w->text, ", with local cache");
		end_line(w, "key", key);
		add_help(w, hot_key_help(key));
	}
}

/* Add findings for the largest values. Skip a value if its client is the one that the previous
 * finding names. */
static void find_values(struct writer *w)
{
	const json_t *v = NULL, *named = NULL;
	int n = 0;
	for (size_t i = 0; n < OF_A_KIND_MAX && (v = next_entry(w, "large", &i)) != NULL;) {
		if (figure_of(v, "bytes") < LARGE_BYTES) break;
		if (named != NULL &&
		    strcmp(figure_text_of(named, "client"), figure_text_of(v, "client")) == 0)
			continue;
		scratch_printf(&w->text, "%s %s %s", figure_text_of(v, "command"),
			       json_is_true(json_object_get(v, "is_reply")) ? "got" : "sent",
			       figure_bytes(figure_of(v, "bytes")).text);
		put_key(w, v);
		put_named(w, ", server ", v, "server");
		put_named(w, ", client ", v, "client");
		end_line(w, "value", v);
		named = v;
		n++;
	}
}

/* Report the busiest client if it dominates the pool. It must send at least twice as many requests
 * as the next client. If there is no other client, nothing is reported. */
static void find_client(struct writer *w)
{
	size_t i = 0;
	const json_t *client = next_entry(w, "clients", &i);
	const json_t *second = next_entry(w, "clients", &i);
	if (second == NULL || figure_of(client, "per_s") < 2 * figure_of(second, "per_s") ||
	    figure_of(client, "percent") < BUSY_PERCENT ||
	    figure_of(client, "per_s") < BUSY_PER_S || figure_of(client, "samples") < SAMPLES_LEAST)
		return;
	scratch_printf(&w->text, "%s sends %.0f %% of all requests, %s/s",
		       figure_text_of(client, "client"), figure_of(client, "percent"),
		       figure_rate(figure_of(client, "per_s")).text);
	end_line(w, "client", client);
}

/* Report each user that waits for its limit, and the busiest user if it sends more than all others
 * together. */
static void find_users(struct writer *w)
{
	const json_t *user = NULL;
	double all_per_s = 0;
	for (size_t i = 0; (user = next_entry(w, "users", &i)) != NULL;)
		all_per_s += figure_of(user, "per_s");
	for (size_t i = 0; (user = next_entry(w, "users", &i)) != NULL;) {
		const double per_s = figure_of(user, "per_s");
		const bool is_busy = per_s >= BUSY_PER_S && per_s < all_per_s &&
				     100 * per_s > BUSY_PERCENT * all_per_s;
		const bool waits = per_s > 0 && figure_of(user, "delays_per_s") > 0;
		if (!is_busy && !waits) continue;
		scratch_printf(&w->text, "%s sends %.0f %% of the users' requests, %s/s%s",
			       figure_text_of(user, "user"), 100 * per_s / all_per_s,
			       figure_rate(per_s).text, waits ? ", and is slowed by its rate" : "");
		end_line(w, "user", user);
	}
}

/* --- all of it ----------------------------------------------------------------------------- */

static void tell_latency(struct writer *w)
{
	const double slow = figure_of(w->figures, "slow_requests");
	if (figure_of(w->figures, "p99_us") == 0) return;
	if (json_array_size(json_object_get(w->usage, "proxies")) > 1)
		scratch_printf(&w->text, "at its slowest proxy ");
	scratch_printf(&w->text, "median %s, 99 %% within %s; %.0f slow request%s in all",
		       figure_ms(figure_of(w->figures, "p50_us")).text,
		       figure_ms(figure_of(w->figures, "p99_us")).text, slow, slow == 1 ? "" : "s");
	end_line(w, "latency", NULL);
}

static void find_in_pool(const json_t *usage, const char *pool, json_t *out)
{
	struct writer w = {
		usage,	      pool,  json_object_get(json_object_get(usage, "pools"), pool),
		json_array(), { 0 }, false
	};
	tell_latency(&w);
	const size_t before = json_array_size(w.findings);
	find_servers(&w);
	const bool has_slowest = find_commands(&w, true);
	if (!find_commands(&w, false) && !has_slowest) find_slowest(&w);
	find_keys(&w);
	find_values(&w);
	find_client(&w);
	find_users(&w);
	if (json_array_size(w.findings) > before) json_array_extend(out, w.findings);
	json_decref(w.findings);
	scratch_fini(&w.text);
}

struct ranked_name {
	const char *name;
	double p99_us;
};

static int ranked_name_cmp(const void *a, const void *b)
{
	const struct ranked_name *x = a, *y = b;
	if (x->p99_us != y->p99_us) return x->p99_us < y->p99_us ? 1 : -1;
	return strcmp(x->name, y->name);
}

json_t *findings_of(const json_t *usage)
{
	json_t *pools = json_object_get(usage, "pools"), *out = json_array();
	json_t *with_slow_servers = json_object_get(usage, "slow_servers");
	struct ranked_name *all = xcalloc(
	    json_object_size(pools) + json_object_size(with_slow_servers) + 1, sizeof(*all));
	const char *name = NULL;
	const json_t *value = NULL;
	size_t count = 0;
	json_object_foreach (pools, name, value)
		all[count++] = (struct ranked_name){ name, figure_of(value, "p99_us") };
	/* A pool that is used only through a route has no requests of its own, so it is missing
	 * from "pools". If such a pool has slow servers, add the pool here. Give it a huge latency,
	 * so that it sorts first. */
	json_object_foreach (with_slow_servers, name, value)
		if (json_object_get(pools, name) == NULL)
			all[count++] = (struct ranked_name){ name, 1e15 };
	qsort(all, count, sizeof(*all), ranked_name_cmp);
	for (size_t i = 0; i < count; i++) find_in_pool(usage, all[i].name, out);
	free(all);
	return out;
}

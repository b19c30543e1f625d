#include "agent/view/cost.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/server/primary_topology.h"
#include "agent/view/index_query.h"
#include "agent/view/out.h"
#include "common/client/server_round.h"
#include "common/base/memory.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"
#include "common/model/pool/server_index.h"
#include "common/proto/redis/redis_replies.h"

/* Why keys cannot be moved from one ring to the other while both are in use; NULL: they can. */
static const char *no_steps_because(const struct pool_spec *from, const struct pool_spec *to)
{
	if (from->protocol != to->protocol) return "the protocol changes";
	if (pool_is_cluster(from) || pool_is_cluster(to))
		return "no keys are moved into or out of a Redis Cluster";
	if (from->redis_db != to->redis_db) return "redis_db changes";
	if (from->distribution == RING_RANDOM || to->distribution == RING_RANDOM)
		return "with distribution random a key has no server of its own";
	if (from->auto_eject_hosts || to->auto_eject_hosts)
		return "with auto_eject_hosts each proxy has a ring of its own: first take that "
		       "option away, in a change by itself";
	if (pool_spec_doubled(from) || pool_spec_doubled(to))
		return "a server has two names in the ring";
	return NULL;
}

/* Keys that leave each server: as much of what it holds as of the sample. */
static void cost_count(const struct pool_spec *from, const struct key_moves *moves,
		       struct cost *out)
{
	int64_t *held = xcalloc(from->server_count + 1, sizeof(*held));
	key_count(from, moves->left, held);
	for (uint32_t i = 0; i < from->server_count; i++) {
		if (moves->left[i] == 0) continue;
		if (held[i] < 0) {
			scratch_printf(&out->silent, "%s%s", out->silent.n > 0 ? ", " : "",
				       from->servers[i].ring_name);
			continue;
		}
		if (out->keys < 0) out->keys = 0;
		out->keys += (int64_t)((double)held[i] * moves->left[i] / moves->had[i] + 0.5);
	}
	free(held);
}

/* Servers that the new spec is the first to pin out: all that they hold counts. */
static bool count_pinned_out(const struct pool_view *now, const struct pool_spec *from,
			     const struct spec *wanted, struct key_moves *moves)
{
	bool any = false;
	for (uint32_t i = 0; i < from->server_count; i++) {
		const char *name = from->servers[i].ring_name;
		if (spec_pin(wanted, name) != PIN_OUT) continue;
		if (now->spec != NULL && spec_pin(now->spec, name) == PIN_OUT) continue;
		moves->moved += moves->had[i] - moves->left[i];
		moves->left[i] = moves->had[i];
		any = true;
	}
	return any;
}

const char *cost_script_risk(const struct pool_spec *from, const struct pool_spec *to)
{
	if (from->protocol != PROTOCOL_REDIS || (!from->allow_scripts && !to->allow_scripts))
		return NULL;
	if (!to->cut.tag[0] && !to->cut.stop[0])
		return "without hash_tag, scripts can lose keys that they do not name in KEYS. "
		       "Give all keys of such a script one tag and set hash_tag. To change only "
		       "a server's address, use `replica add` and `promote`";
	/* At a single server a script finds all keys, whatever their names are. */
	if (!hash_cut_equal(&from->cut, &to->cut) && (from->server_count > 1 || from->cut.tag[0]))
		return "with another hash_tag than before, scripts can lose keys that they do not "
		       "name in KEYS. Let such scripts finish their work first, or write these "
		       "keys "
		       "again afterwards";
	if (!from->keyless_scripts && !to->keyless_scripts) return NULL;
	return "with keyless_scripts, scripts can lose keys that they do not name in KEYS. Let "
	       "each script name a key of the hash tag that it uses";
}

void cost_single_server_text(const struct pool_spec *from, const struct pool_spec *to,
			     struct scratch *out)
{
	if (from->protocol != PROTOCOL_REDIS || to->protocol != PROTOCOL_REDIS) return;
	if (from->server_count != 1 || pool_is_cluster(from) || pool_is_cluster(to)) return;
	scratch_printf(out,
		       "%s the pool refuses what needs a single server: SORT by patterns, "
		       "BGSAVE and similar commands",
		       to->server_count == 1 ? "until the change is over," : "from now on,");
	if (!to->allow_scripts) return;
	if (!to->keyless_scripts && !to->broadcast_scripts)
		scratch_printf(out, ", and EVAL and FCALL without KEYS");
	if (!hash_cut_is_whole(&to->cut))
		scratch_printf(out,
			       ". EVAL and FCALL can lose keys outside the tags of their KEYS");
}

/* An index can be left behind although no sample key moves, as with has_data. */
static bool changes_servers_or_tags(const struct pool_spec *from, const struct pool_spec *to)
{
	if (from->server_count != to->server_count || !hash_cut_equal(&from->cut, &to->cut))
		return true;
	for (uint32_t i = 0; i < from->server_count; i++)
		if (!servers_share_data(from, &from->servers[i], &to->servers[i])) return true;
	return false;
}

void cost_find(const struct pool_view *now, const struct spec *wanted, const json_t *doc,
	       bool at_once, struct cost *out)
{
	const struct pool_spec *from = view_goal(now), *to = wanted->pool;
	struct key_moves moves;
	*out = (struct cost){ .keys = -1 };
	out->store =
	    wanted->mode == MODE_STORAGE || (now->spec != NULL && now->spec->mode == MODE_STORAGE);
	if (from == NULL || !compare_moves(from, to, json_object_get(doc, "has_data"), &moves))
		return;
	bool away = out->store && count_pinned_out(now, from, wanted, &moves);
	if (moves.moved > 0) {
		bool instant = wanted->transition == TRANSITION_INSTANT;
		out->why = no_steps_because(from, to);
		out->percent = moves.moved * 100.0 / RING_SAMPLES;
		out->carried_s = wanted->moving.dual_max_ms / 1000;
		if (out->store)
			out->kind = out->why != NULL || (instant && at_once) ? COST_UNREACHABLE
									     : COST_CARRIED;
		else out->kind = out->why != NULL || instant ? COST_MISSES : COST_CARRIED;
		if (away && out->kind == COST_CARRIED) out->kind = COST_AWAY;
		if (!pool_is_cluster(from)) cost_count(from, &moves, out);
		if (out->kind == COST_CARRIED || to->server_count > 1)
			cost_single_server_text(from, to, &out->single_server);
		if (out->kind == COST_CARRIED) {
			memcached_cost_find(from, to, &now->state, &out->memcached);
			out->script_risk = cost_script_risk(from, to);
			out->refuses_broadcasts =
			    to->protocol == PROTOCOL_REDIS && to->broadcast_scripts;
		}
	}
	if (moves.moved > 0 || changes_servers_or_tags(from, to))
		index_query(from, to, &out->indexes);
	key_moves_fini(&moves);
}

void cost_fini(struct cost *cost)
{
	index_loss_fini(&cost->indexes);
	scratch_fini(&cost->silent);
	scratch_fini(&cost->single_server);
	memcached_cost_fini(&cost->memcached);
}

json_t *cost_json(const struct cost *cost)
{
	static const char *const words[] = { [COST_NONE] = NULL,
					     [COST_CARRIED] = "carried",
					     [COST_MISSES] = "misses",
					     [COST_AWAY] = "away",
					     [COST_UNREACHABLE] = "unreachable" };
	const enum cost_kind kind = cost->memcached.without_cas ? COST_MISSES : cost->kind;
	json_t *emptied = cost->memcached.emptied;
	json_t *indexes = cost->indexes.names;
	return json_pack(
	    "{s:s?, s:f, s:o, s:s%, s:s?, s:o, s:s?, s:o}", "becomes", words[kind], "percent",
	    cost->percent, "keys", cost->keys >= 0 ? json_integer(cost->keys) : json_null(),
	    "silent", cost->silent.n > 0 ? cost->silent.p : "", cost->silent.n, "why", cost->why,
	    "emptied", emptied != NULL ? json_incref(emptied) : json_array(), "script_risk",
	    cost->script_risk, "indexes", indexes != NULL ? json_incref(indexes) : json_array());
}

/* "about 7680 keys, 25.60 % of all" */
static void put_amount(const struct cost *cost, struct scratch *out)
{
	int silent = cost->silent.n < 200 ? (int)cost->silent.n : 200;
	if (cost->keys >= 0)
		scratch_printf(out, "about %lld keys, %.2f %% of all", (long long)cost->keys,
			       cost->percent);
	else scratch_printf(out, "%.2f %% of the keys", cost->percent);
	if (silent > 0)
		scratch_printf(out,
			       " (not counted: those at %.*s, which cannot be asked from here)",
			       silent, cost->silent.p);
}

void cost_text(const struct cost *cost, struct scratch *out)
{
	const char *why = cost->why != NULL ? cost->why : "transition: instant";
	scratch_clear(out);
	if (cost->kind == COST_NONE) {
		scratch_printf(out, "no key changes its server");
		return;
	}
	put_amount(cost, out);
	if (cost->kind == COST_AWAY) {
		scratch_printf(out, ", cannot be reached while their server is pinned out");
		return;
	}
	scratch_printf(out, ", change their server");
	switch (cost->kind) {
	case COST_NONE:
	case COST_AWAY: break;
	case COST_CARRIED:
		if (cost->memcached.without_cas != NULL) {
			scratch_printf(out, " and become misses");
			break;
		}
		scratch_printf(out, ": they are moved step by step");
		if (cost->store)
			scratch_printf(out, cost->indexes.server ? ", but no search index is"
								 : ", none is lost");
		else
			scratch_printf(out,
				       ". They are lost only if the move stalls for %u s, or if "
				       "servers are full",
				       cost->carried_s);
		if (cost->script_risk != NULL)
			scratch_printf(out, ", unless clients run scripts: %s", cost->script_risk);
		if (cost->refuses_broadcasts)
			scratch_printf(out,
				       ". Meanwhile the scripts of broadcast_scripts are refused");
		break;
	case COST_MISSES: scratch_printf(out, " at once and become misses (%s)", why); break;
	case COST_UNREACHABLE:
		scratch_printf(out, " at once and become unreachable (%s)", why);
		break;
	}
	memcached_cost_text(&cost->memcached, out);
}

enum { ANSWER_MAX = 65536 };

/* One server that is asked. */
struct counted {
	struct round_call call;
	enum protocol protocol;
	bool has_gutter, has_all_databases;
	int64_t keys; /* -1: not known */
};

/* Take the gutter's copies off the count, by their share of some names. */
static void counted_on_sample(void *ctx, const struct server_answer *a)
{
	struct counted *s = ctx;
	int64_t names = 0, copies = 0;
	s->call.is_over = true;
	if (a->why != NULL || s->keys <= 0) return;
	for (struct slice rest = resp_elements(resp_element(a->bytes, 1)); rest.n > 0; names++)
		copies += slice_begins(resp_text(resp_next_value(&rest)), SLICE(OWN_GUTTER_PREFIX));
	if (names > 0) s->keys -= s->keys * copies / names;
}

/* ":123\r\n" of DBSIZE. */
static void counted_on_size(void *ctx, const struct server_answer *a)
{
	struct counted *s = ctx;
	s->call.is_over = !s->has_gutter;
	if (a->why == NULL && a->bytes.n > 1 && a->bytes.p[0] == ':')
		s->keys = strtoll(a->bytes.p + 1, NULL, 10); /* ends at the CR at last */
}

static void counted_on_keyspace(void *ctx, const struct server_answer *a)
{
	struct counted *s = ctx;
	struct slice info = resp_text(a->bytes);
	s->call.is_over = true;
	if (a->why != NULL || info.n == 0) return;
	s->keys = 0;
	for (struct info_database db; redis_info_next_database(&info, &db);)
		s->keys += (int64_t)db.keys;
}

/* "STAT curr_items 123\r\n" among other lines, and "END\r\n" at last. */
static void counted_on_line(void *ctx, const struct server_answer *a)
{
	static const char name[] = "STAT curr_items ";
	struct counted *s = ctx;
	s->call.is_over |= !a->more;
	if (a->why == NULL && a->bytes.n > sizeof(name) &&
	    memcmp(a->bytes.p, name, sizeof(name) - 1) == 0)
		s->keys = strtoll(a->bytes.p + sizeof(name) - 1, NULL, 10);
}

static void counted_ask(void *ctx)
{
	struct counted *s = ctx;
	if (s->has_all_databases)
		server_conn_command(s->call.conn, counted_on_keyspace, s, "INFO", "keyspace");
	else if (s->protocol == PROTOCOL_REDIS)
		server_conn_command(s->call.conn, counted_on_size, s, "DBSIZE");
	else server_conn_ask(s->call.conn, SERVER_LINES, SLICE("stats\r\n"), counted_on_line, s);
	if (s->has_gutter)
		server_conn_command(s->call.conn, counted_on_sample, s, "SCAN", "0", "COUNT",
				    "200");
}

static void counted_begin(struct counted *s, struct server_round *round,
			  const struct pool_spec *pool, const struct server_spec *server)
{
	struct server_peer peer = { .endpoint = server->endpoint,
				    .protocol = pool->protocol,
				    .login = server_login_of(pool, server),
				    .timeout_ms = KEY_COUNT_MS,
				    .answer_max = ANSWER_MAX };
	s->protocol = pool->protocol;
	s->has_all_databases = pool_is_single(pool);
	/* memcached could only list all of its keys, and its clients might wait for that. */
	s->has_gutter = pool->gutter_ms > 0 && pool->protocol == PROTOCOL_REDIS;
	server_round_add(round, &s->call, &peer, counted_ask, s);
}

void key_count(const struct pool_spec *pool, const uint32_t *only, int64_t *counts_out)
{
	uint32_t n = pool->server_count, asked = 0;
	struct counted *servers = xcalloc(n + 1, sizeof(*servers));
	struct topology *primaries = primary_topology_look_up(pool, KEY_COUNT_MS);
	struct server_round *round = server_round_new();
	for (uint32_t i = 0; i < n; i++) {
		const struct server_spec *s = &primaries->pools[0].servers[i];
		bool wanted = only == NULL || only[i] != 0;
		servers[i].keys = wanted ? -1 : 0;
		if (wanted && !pool_is_cluster(pool) && s->endpoint.host[0] &&
		    asked++ < KEY_COUNT_SERVERS)
			counted_begin(&servers[i], round, pool, s);
	}
	server_round_wait(round, KEY_COUNT_MS);
	server_round_free(&round);
	for (uint32_t i = 0; i < n; i++) counts_out[i] = servers[i].keys;
	topology_free(&primaries);
	free(servers);
}

/* --- options ------------------------------------------------------------------------------- */

static void hide_password(json_t *auth, const char *password, const char *other)
{
	if (password == NULL) return;
	const bool same = other == NULL || strcmp(password, other) == 0;
	json_object_set_new(auth, "password", json_string(same ? "(hidden)" : "(hidden, another)"));
}

/* Passwords only as the same or another one. */
static json_t *options_of(const struct pool_spec *p, const struct pool_spec *than)
{
	json_t *out = pool_spec_to_json(p);
	json_object_del(out, "servers");
	hide_password(json_object_get(out, "auth"), p->auth_password,
		      than != NULL ? than->auth_password : NULL);
	hide_password(json_object_get(out, "sentinel_auth"), p->sentinel_password,
		      than != NULL ? than->sentinel_password : NULL);
	return out;
}

static void compare_option(json_t *out, const char *key, json_t *from, json_t *to)
{
	if (from == to || (from != NULL && to != NULL && json_equal(from, to))) return;
	json_t *pair = json_object();
	json_object_set(pair, "from", from != NULL ? from : json_null());
	json_object_set(pair, "to", to != NULL ? to : json_null());
	json_object_set_new(json_object_get(out, "options"), key, pair);
}

static bool same_text(const char *a, const char *b)
{
	return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

/* The server's own `auth`, with the password as options_of() shows it. NULL: it has none. */
static json_t *server_auth_of(const struct server_spec *s, const struct server_spec *than)
{
	if (!server_has_own_password(s)) return NULL;
	json_t *out = settings_to_json(&server_auth_settings, s);
	const bool same = than == NULL || than->auth_password == NULL ||
			  same_text(s->auth_password, than->auth_password);
	if (s->auth_password != NULL)
		json_object_set_new(out, "password",
				    json_string(same ? "(hidden)" : "(hidden, another)"));
	return out;
}

static void compare_server_auth(const struct server_spec *from, const struct server_spec *to,
				json_t *out)
{
	json_t *old = server_auth_of(from, NULL), *new = server_auth_of(to, from);
	char *key = xasprintf("auth of %s", to->ring_name);
	compare_option(out, key, old, new);
	free(key);
	json_decref(old);
	json_decref(new);
}

static void compare_options(const struct pool_spec *from, const struct pool_spec *to, json_t *out)
{
	json_t *old = options_of(from, NULL), *new = options_of(to, from), *value;
	const char *key;
	json_object_foreach (new, key, value)
		compare_option(out, key, json_object_get(old, key), value);
	json_object_foreach (old, key, value)
		if (json_object_get(new, key) == NULL) compare_option(out, key, value, NULL);
	const bool has_own = pool_has_extended_auth(from) || pool_has_extended_auth(to);
	for (uint32_t i = 0; has_own && i < to->server_count; i++) {
		const struct server_spec *before = pool_spec_server(from, to->servers[i].ring_name);
		if (before != NULL) compare_server_auth(before, &to->servers[i], out);
	}
	json_decref(old);
	json_decref(new);
}

/* --- keys ---------------------------------------------------------------------------------- */

/* Who owns how many of the sample, by place in the pool. */
struct shares {
	uint32_t *from, *to;
	uint32_t moved;
};

static const char *owner_name(const struct pool_spec *p, uint32_t i)
{
	return i == RING_NONE ? "" : p->servers[i].ring_name;
}

static void sample_keys(const struct pool_spec *from, const struct ring *old,
			const struct pool_spec *to, const struct ring *new, struct shares *out)
{
	for (uint32_t k = 0; k < RING_SAMPLES; k++) {
		char key[32];
		int n = snprintf(key, sizeof(key), "key-%u", k);
		uint32_t i = ring_lookup(old, (struct slice){ key, (size_t)n }, NULL);
		uint32_t j = ring_lookup(new, (struct slice){ key, (size_t)n }, NULL);
		if (strcmp(owner_name(from, i), owner_name(to, j)) != 0) out->moved++;
		if (i != RING_NONE) out->from[i]++;
		if (j != RING_NONE) out->to[j]++;
	}
}

static json_t *spread_json(const struct pool_spec *from, const struct pool_spec *to,
			   const struct shares *s)
{
	json_t *out = json_array();
	struct arena a = { 0 };
	const struct server_index old = server_index_of(&a, from), new = server_index_of(&a, to);
	for (uint32_t i = 0; i < to->server_count; i++) {
		const struct server_spec *before =
		    server_index_find(&old, to->servers[i].ring_name);
		uint32_t had = before != NULL ? s->from[before - from->servers] : 0;
		json_array_append_new(out, json_pack("{s:s, s:o, s:o}", "server",
						     to->servers[i].ring_name, "from",
						     json_real(ring_sample_percent(had)), "to",
						     json_real(ring_sample_percent(s->to[i]))));
	}
	for (uint32_t i = 0; i < from->server_count; i++)
		if (server_index_find(&new, from->servers[i].ring_name) == NULL)
			json_array_append_new(
			    out, json_pack("{s:s, s:o, s:o}", "server", from->servers[i].ring_name,
					   "from", json_real(ring_sample_percent(s->from[i])), "to",
					   json_real(ring_sample_percent(0))));
	arena_fini(&a);
	return out;
}

static json_t *compare_keys(const struct pool_spec *from, const struct pool_spec *to)
{
	struct ring *old = NULL, *new = NULL;
	struct shares s = { xcalloc(from->server_count + 1, sizeof(uint32_t)),
			    xcalloc(to->server_count + 1, sizeof(uint32_t)), 0 };
	json_t *out = NULL;
	if (from->distribution != RING_RANDOM && to->distribution != RING_RANDOM &&
	    !pool_is_cluster(from) && !pool_is_cluster(to) &&
	    pool_ring_build(from, &old) == ERR_NONE && pool_ring_build(to, &new) == ERR_NONE) {
		sample_keys(from, old, to, new, &s);
		out = json_pack("{s:i, s:i, s:o, s:o}", "sampled", RING_SAMPLES, "moved",
				(int)s.moved, "percent", json_real(ring_sample_percent(s.moved)),
				"spread", spread_json(from, to, &s));
	}
	ring_free(&old);
	ring_free(&new);
	free(s.from);
	free(s.to);
	return out != NULL ? out : json_null();
}

json_t *compare_pools(const struct pool_spec *from, const struct pool_spec *to)
{
	struct pool_spec none = { 0 };
	struct arena a = { 0 };
	json_t *out = JSON_OF(server_diff, server_diff_of(&a, from != NULL ? from : &none, to));
	arena_fini(&a);
	json_object_set_new(out, "options", json_object());
	if (from != NULL) compare_options(from, to, out);
	json_object_set_new(out, "keys", from != NULL ? compare_keys(from, to) : json_null());
	return out;
}

bool compare_differs(const json_t *comparison)
{
	struct arena a = { 0 };
	struct server_diff servers = { 0 };
	READ_AS(server_diff, &a, comparison, &servers);
	const bool is_empty = server_diff_is_empty(&servers);
	arena_fini(&a);
	return !is_empty || json_object_size(json_object_get(comparison, "options")) > 0;
}

/* --- for people ---------------------------------------------------------------------------- */

static void print_servers(const json_t *comparison)
{
	struct arena a = { 0 };
	struct server_diff diff = { 0 };
	READ_AS(server_diff, &a, comparison, &diff);
	array_each (s, diff.added)
		out_line("+ %s %s weight %lld%s%s", s->server, s->address, (long long)s->weight,
			 text_is_set(s->replicas) ? " replicas " : "", s->replicas);
	const struct texts lines = server_diff_other_lines(&a, &diff);
	array_each (line, lines) out_line("%s", *line);
	arena_fini(&a);
}

static void print_options(const json_t *diff)
{
	const char *key;
	json_t *pair;
	json_object_foreach (json_object_get(diff, "options"), key, pair) {
		char *from = json_dumps(json_object_get(pair, "from"), JSON_ENCODE_ANY);
		char *to = json_dumps(json_object_get(pair, "to"), JSON_ENCODE_ANY);
		out_line("~ %s: %s -> %s", key, from, to);
		free(from);
		free(to);
	}
}

static void print_keys(const json_t *keys)
{
	static const char *const headings[] = { "SERVER", "NOW", "THEN" };
	struct table t;
	size_t i;
	json_t *s;
	if (json_is_null(keys)) return;
	table_begin(&t, headings, 3);
	json_array_foreach (json_object_get(keys, "spread"), i, s) {
		table_text(&t, out_string(s, "server"));
		table_printf(&t, "%.2f %%", json_real_value(json_object_get(s, "from")));
		table_printf(&t, "%.2f %%", json_real_value(json_object_get(s, "to")));
	}
	table_print(&t, "");
}

static void print_cost(const struct cost *cost)
{
	struct scratch text = { 0 };
	cost_text(cost, &text);
	out_line("%.*s", (int)text.n, text.p);
	if (cost->single_server.n > 0)
		out_line("%.*s", (int)cost->single_server.n, cost->single_server.p);
	if (cost->indexes.server != NULL) {
		scratch_clear(&text);
		index_loss_text(&cost->indexes, &text);
		out_line("%.*s", (int)text.n, text.p);
	}
	scratch_fini(&text);
}

void compare_print(const json_t *diff, const struct cost *cost)
{
	print_servers(diff);
	print_options(diff);
	if (cost != NULL) print_cost(cost);
	print_keys(json_object_get(diff, "keys"));
}

#include "agent/coordinate/transition/survey.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/server/redis_settings.h"
#include "agent/server/replica_wait.h"
#include "agent/server/size_settings.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/client/foreign_client.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/ring_body.h"
#include "common/model/usage/key_mention.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"
#include "common/proto/redis/redis_replies.h"

enum {
	TIMEOUT_MS = 3000,
	ANSWER_MAX = 1 << 20,
	SAMPLES_MAX = 16, /* sources whose sample is tried */
};

enum stage { STAGE_FACTS, STAGE_LOOK, STAGE_SAMPLES, STAGE_OVER };

struct asked_server {
	struct survey *survey;
	struct surveyed facts;
	struct server_conn *conn;
	struct redis_trial trial;
	enum replica_rule replica_rule;
	struct replica_wait replica_wait;
	struct scratch sample;	 /* the name of one of its keys; empty: none is known */
	json_t *settings;	 /* see redis_settings.h */
	bool is_settings_sample; /* new servers are compared with this one */
	bool gives_format;	 /* it is the first server whose dumps have this format */
	bool ended;		 /* it has answered all questions of this stage */
};

struct survey {
	struct io_loop *loop;
	const struct primary_watch *primaries; /* only during survey_new() */
	struct asked_server *asked;
	uint32_t count;
	struct surveyed *result;
	struct io_timer timer; /* the end of a stage */
	enum stage stage;
	bool store;
	bool gives_events;    /* see agent/move/chores/events.h */
	bool lacks[NEED_MAX]; /* some server does */
	survey_fn done;
	void *ctx;
};

/* --- asking -------------------------------------------------------------------------------- */

static void asked_end(struct asked_server *a)
{
	struct survey *s = a->survey;
	a->ended = true;
	for (uint32_t i = 0; i < s->count; i++)
		if (!s->asked[i].ended) return;
	io_timer_set(&s->timer, 0);
}

/* --- what a server says of itself ---------------------------------------------------------- */

/* False: the connection broke. A busy server is noted for on_facts(). */
static bool has_replied(struct asked_server *a, const struct server_answer *answer)
{
	a->trial.met_busy_server |= !answer->why && redis_must_ask_again(answer->bytes);
	return !answer->why;
}

static void on_info(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	struct surveyed *f = &a->facts;
	char text[80] = "", port[12] = "";
	if (!has_replied(a, answer)) return;
	struct slice info = resp_text(answer->bytes);
	if (!info.p) return;
	redis_info_copy(info, "run_id", f->run_id, sizeof(f->run_id));
	f->is_valkey = redis_info_copy(info, "valkey_version", f->version, sizeof(f->version));
	if (!f->is_valkey) redis_info_copy(info, "redis_version", f->version, sizeof(f->version));
	redis_info_copy(info, "maxmemory_policy", f->policy, sizeof(f->policy));
	f->has_aof = redis_info_is(info, "aof_enabled", "1");
	f->has_snapshot = redis_info_shows_snapshot(info);
	if (f->has_aof) f->persistence = PERSISTENCE_SOME;
	redis_info_copy(info, "master_replid2", f->copied.id, sizeof(f->copied.id));
	if (redis_info_copy(info, "second_repl_offset", text, sizeof(text)))
		f->copied.offset = strtoll(text, NULL, 10) - 1; /* Redis counts one more */
	if (!redis_info_is(info, "role", "slave")) return;
	redis_info_copy(info, "master_host", text, sizeof(text));
	redis_info_copy(info, "master_port", port, sizeof(port));
	snprintf(f->master, sizeof(f->master), "%s:%s", text, port);
}

/* Every user may send HELLO. It names the modules, and says some of what INFO would. */
static void on_hello(void *ctx, const struct server_answer *answer)
{
	struct surveyed *f = &((struct asked_server *)ctx)->facts;
	if (!has_replied(ctx, answer) || resp_is_error(answer->bytes)) return;
	const struct slice version = resp_text(resp_member(answer->bytes, SLICE("version")));
	if (!f->version[0] && version.n > 0 && version.n < sizeof(f->version)) {
		snprintf(f->version, sizeof(f->version), "%.*s", (int)version.n, version.p);
		f->is_valkey = slice_eq(resp_text(resp_member(answer->bytes, SLICE("server"))),
					SLICE("valkey"));
	}
	if (!f->master[0] &&
	    slice_eq(resp_text(resp_member(answer->bytes, SLICE("role"))), SLICE("replica")))
		snprintf(f->master, sizeof(f->master), "another server");
	f->modules_known = true;
	snprintf(f->modules, sizeof(f->modules), " ");
	for (struct slice rest = resp_elements(resp_member(answer->bytes, SLICE("modules")));
	     rest.n > 0;) {
		const struct slice name =
		    resp_text(resp_member(resp_next_value(&rest), SLICE("name")));
		const size_t at = strlen(f->modules);
		/* Valkey runs its scripts in a module, which has no keys. */
		if (name.n == 0 || slice_eq(name, SLICE("lua")) ||
		    at + name.n + 2 > sizeof(f->modules))
			continue;
		snprintf(f->modules + at, sizeof(f->modules) - at, "%.*s ", (int)name.n, name.p);
	}
	text_make_printable(f->modules);
}

/* "save" and its value: when that is not empty, the server writes snapshots. Some refuse to answer.
 */
static void on_save(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	struct resp_cursor pair;
	if (!has_replied(a, answer) || !resp_enter(answer->bytes, &pair) || pair.left != 2) return;
	resp_next(&pair);
	const struct slice value = resp_text(resp_next(&pair));
	if (!value.p) return;
	if (value.n > 0) a->facts.persistence = PERSISTENCE_SOME;
	else if (a->facts.persistence == PERSISTENCE_UNKNOWN)
		a->facts.persistence = PERSISTENCE_NONE;
}

static void on_settings(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	if (!has_replied(a, answer)) return;
	json_decref(a->settings);
	a->settings = redis_settings_read(answer->bytes);
	a->facts.has_events =
	    json_string_length(json_object_get(a->settings, REDIS_EVENTS_SETTING)) > 0;
}

static void compare_settings(const struct survey *s, struct asked_server *a)
{
	struct scratch text = { 0 };
	json_t *names = json_object(), *worse = json_object();
	for (uint32_t i = 0; i < s->count; i++) {
		if (!s->asked[i].is_settings_sample) continue;
		redis_settings_compare(a->settings, s->asked[i].settings, names);
		size_settings_compare(a->settings, s->asked[i].settings, worse);
	}
	if (s->gives_events) json_object_del(names, REDIS_EVENTS_SETTING);
	redis_settings_put_names(names, &text);
	if (text.n > 0)
		snprintf(a->facts.other_settings, sizeof(a->facts.other_settings), "%.*s",
			 (int)text.n, text.p);
	scratch_clear(&text);
	size_settings_put_worse(worse, &text);
	if (text.n > 0)
		snprintf(a->facts.worse_settings, sizeof(a->facts.worse_settings), "%.*s",
			 (int)text.n, text.p);
	json_decref(names);
	json_decref(worse);
	scratch_fini(&text);
}

static void on_facts(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	struct surveyed *f = &a->facts;
	struct slice parts[4] = { { 0 } };
	struct resp_cursor rest;
	if (answer->why) return; /* with the next connection all is asked again */
	f->lacks = a->trial.lacks;
	asked_end(a);
	bool told = resp_enter(answer->bytes, &rest) && rest.left == 4;
	for (int i = 0; told && i < 4; i++) {
		parts[i] = resp_text(resp_next(&rest));
		told = parts[i].p != NULL;
	}
	if (!told) {
		size_t n = answer->bytes.n < 120 ? answer->bytes.n : 120;
		snprintf(f->why, sizeof(f->why), "it does not report its contents: %.*s", (int)n,
			 answer->bytes.p);
		f->why[strcspn(f->why, "\r\n")] = 0;
		return;
	}
	if (a->trial.met_busy_server || f->indexes.met_busy_server) {
		snprintf(f->why, sizeof(f->why), "it was busy while its commands were tried");
		return;
	}
	/* The CRLF behind each number ends it. */
	int64_t ms = strtoll(parts[0].p, NULL, 10) * 1000 + strtoll(parts[1].p, NULL, 10) / 1000;
	f->clock_ms = ms - (int64_t)(clock_wall_us() / 1000);
	f->keys = strtoull(parts[2].p, NULL, 10);
	f->has_label = parts[3].n > 0 && label_parse(parts[3], &f->label);
	f->answers = true;
}

static void ask_facts(struct asked_server *a)
{
	server_conn_command(a->conn, on_info, a, "INFO");
	server_conn_command(a->conn, on_hello, a, "HELLO", "2");
	server_conn_command(a->conn, on_save, a, "CONFIG", "GET", "save");
	if (a->is_settings_sample || !a->facts.is_source)
		server_conn_command(a->conn, on_settings, a, "CONFIG", "GET", "*");
	redis_trial_begin(&a->trial, a->conn);
	search_indexes_ask(&a->facts.indexes, a->conn);
	redis_memory_ask(&a->facts.memory, a->conn);
	server_conn_command(a->conn, on_facts, a, "EVAL", lua_survey_facts, "1", REDIS_LABEL_KEY);
}

/* --- can it read what others write? -------------------------------------------------------- */

static void on_restored(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	int64_t writer;
	if (answer->why || !resp_integer(answer->bytes, &writer)) return;
	if (writer >= 0 && writer < a->survey->count)
		a->facts.cannot_read = a->survey->asked[writer].facts.name;
}

/* All servers have dumped the same string, so equal dumps mean equal formats. */
static void find_formats(struct survey *s)
{
	for (uint32_t i = 0; i < s->count; i++) {
		const struct slice dump = scratch_slice(&s->asked[i].trial.dump);
		uint32_t first = 0;
		if (dump.n == 0) continue;
		while (!slice_eq(scratch_slice(&s->asked[first].trial.dump), dump)) first++;
		s->asked[i].gives_format = first == i;
	}
}

static void ask_restores(struct asked_server *a)
{
	const struct survey *s = a->survey;
	char number[12];
	for (uint32_t i = 0; i < s->count && !redis_lacks(&a->facts.lacks, NEED_DUMPS); i++) {
		if (!s->asked[i].gives_format) continue;
		snprintf(number, sizeof(number), "%u", i);
		server_conn_ask_words(a->conn, on_restored, a,
				      RESP_WORDS(SLICE("EVAL"), slice_of(lua_survey_restore),
						 SLICE("1"), SLICE(REDIS_TEST_PREFIX "dump"),
						 scratch_slice(&s->asked[i].trial.dump),
						 slice_of(number)));
	}
}

/* --- is there a key that cannot be moved? -------------------------------------------------- */

static void note_stuck(struct surveyed *f, struct slice key, enum redis_need need)
{
	struct scratch name = { 0 };
	key_mention_put(&name, key, 80);
	snprintf(f->stuck_key, sizeof(f->stuck_key), "%.*s", (int)name.n, name.p);
	f->stuck_for = need;
	scratch_fini(&name);
}

static void on_stage_end(void *ctx, const struct server_answer *answer)
{
	if (!answer->why) asked_end(ctx);
}

static void ask_look(struct asked_server *a, struct slice cursor);

static void on_looked(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	struct slice parts[3] = { { 0 } };
	if (answer->why) return;
	struct slice rest = resp_elements(answer->bytes);
	for (int i = 0; i < 3 && rest.n > 0; i++) parts[i] = resp_text(resp_next_value(&rest));
	const struct slice cursor = parts[0], key = parts[1], wrong = parts[2];
	if (!wrong.p) return; /* an error: the stage ends without this server */
	if (wrong.n > 0) {
		enum redis_need need = NEED_ANY_KEY;
		for (enum redis_need i = 0; i < NEED_MAX; i++)
			if (redis_need_type(i) && slice_eq(wrong, slice_of(redis_need_type(i))))
				need = i;
		note_stuck(&a->facts, key, need);
	} else if (a->sample.n == 0 && key.n > 0) {
		scratch_puts(&a->sample, key);
	}
	if (slice_eq(cursor, SLICE("0"))) {
		asked_end(a);
		return;
	}
	io_timer_set(&a->survey->timer,
		     TIMEOUT_MS * 1000ull); /* a scan takes as long as it takes */
	ask_look(a, cursor);
}

static void ask_look(struct asked_server *a, struct slice cursor)
{
	const struct survey *s = a->survey;
	struct scratch types = { 0 };
	for (enum redis_need i = 0; i < NEED_MAX; i++)
		if (s->lacks[i] && redis_need_type(i))
			scratch_printf(&types, " %s ", redis_need_type(i));
	if (a->facts.is_source && (types.n > 0 || s->lacks[NEED_ANY_KEY]))
		server_conn_ask_words(a->conn, on_looked, a,
				      RESP_WORDS(SLICE("EVAL"), slice_of(lua_survey_scan),
						 SLICE("0"), cursor,
						 types.n > 0 ? scratch_slice(&types) : SLICE("")));
	else server_conn_command(a->conn, on_stage_end, a, "PING");
	scratch_fini(&types);
}

static void on_sample(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	if (answer->why) return;
	const struct slice key = resp_text(answer->bytes);
	if (key.p) note_stuck(&a->facts, key, NEED_ANY_KEY);
}

/* The servers' ACLs may differ. */
static void ask_samples(struct asked_server *a)
{
	const struct survey *s = a->survey;
	for (uint32_t i = 0, asked = 0; i < s->count && asked < SAMPLES_MAX; i++) {
		if (s->asked[i].sample.n == 0) continue;
		server_conn_ask_words(a->conn, on_sample, a,
				      RESP_WORDS(SLICE("EVAL"), slice_of(lua_survey_sample),
						 SLICE("0"), scratch_slice(&s->asked[i].sample)));
		asked++;
	}
	server_conn_command(a->conn, on_stage_end, a, "PING");
}

/* --- all of them --------------------------------------------------------------------------- */

static bool takes_part(const struct asked_server *a)
{
	const struct redis_lacks *lacks = &a->facts.lacks;
	if (!a->facts.answers || redis_lacks(lacks, NEED_ALWAYS)) return false;
	return a->survey->stage == STAGE_LOOK || redis_lacks(lacks, NEED_ANY_KEY);
}

/* False: no server has to be asked in this stage. */
static bool stage_begin(struct survey *s)
{
	bool any = false;
	for (uint32_t i = 0; i < s->count; i++) {
		struct asked_server *a = &s->asked[i];
		a->ended = !takes_part(a);
		any |= !a->ended;
		if (a->ended || !server_conn_up(a->conn)) continue;
		if (s->stage == STAGE_SAMPLES) {
			ask_samples(a);
		} else {
			ask_restores(a);
			ask_look(a, SLICE("0"));
		}
	}
	return any;
}

static void stage_end(struct survey *s)
{
	for (uint32_t i = 0; i < s->count; i++) {
		struct asked_server *a = &s->asked[i];
		for (enum redis_need need = 0; need < NEED_MAX; need++)
			s->lacks[need] |= redis_lacks(&a->facts.lacks, need);
		if (a->conn) a->facts.refuses = server_conn_answers(a->conn);
		if (a->ended) continue;
		a->facts.answers = false;
		server_conn_free(&a->conn); /* a late answer must not end the next stage */
	}
	if (s->stage == STAGE_FACTS) find_formats(s);
}

static void survey_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct survey *s = owner;
	stage_end(s);
	while (++s->stage < STAGE_OVER) {
		if (!stage_begin(s)) continue;
		io_timer_set(&s->timer, TIMEOUT_MS * 1000ull);
		return;
	}
	for (uint32_t i = 0; i < s->count; i++) {
		if (!s->asked[i].facts.is_source) compare_settings(s, &s->asked[i]);
		s->result[i] = s->asked[i].facts;
	}
	s->done(s->ctx, s->result, s->count);
}

static void asked_on_copied(void *ctx, const char *why)
{
	struct asked_server *a = ctx;
	snprintf(a->facts.uncopied, sizeof(a->facts.uncopied), "%s", why ? why : "");
	a->facts.alone = a->replica_wait.alone;
	if (server_conn_up(a->conn)) ask_facts(a);
}

static void asked_on_up(void *ctx)
{
	struct asked_server *a = ctx;
	if (a->survey->stage != STAGE_FACTS || a->ended) return;
	if (a->replica_rule == REPLICA_RULE_NEVER) ask_facts(a);
	else replica_wait_check(&a->replica_wait, a->conn, a->replica_rule, asked_on_copied, a);
}

static void asked_on_down(void *ctx, const char *why)
{
	struct asked_server *a = ctx;
	if (a->ended) return;
	snprintf(a->facts.why, sizeof(a->facts.why), "%s", why);
	/* A cache goes on without a source that is down, so it does not wait for one. */
	if (!a->survey->store && a->survey->stage == STAGE_FACTS) asked_end(a);
}

static void survey_add(struct survey *s, const struct pool_spec *pool, bool is_next,
		       const struct pool_spec *ring, const struct transition_rules *rules,
		       const struct restart_watch *watch)
{
	static const struct server_conn_events events = { asked_on_up, asked_on_down };
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *server = &pool->servers[i];
		struct asked_server *a = s->asked;
		if (transition_is_lost_box(rules, ring, server)) continue;
		if (server->ejected && !s->store) continue;
		while (a < s->asked + s->count &&
		       (a->facts.port != server->endpoint.port ||
			strcmp(a->facts.host, server->endpoint.host) != 0))
			a++;
		a->facts.is_target |= is_next;
		a->facts.is_source |= !is_next;
		a->is_settings_sample |= !is_next && i < REDIS_SETTINGS_SAMPLES;
		if (a < s->asked + s->count) continue;
		s->count++;
		a->survey = s;
		a->facts.name = xstrdup(server->ring_name);
		a->facts.host = xstrdup(server->endpoint.host);
		a->facts.written = restart_watch_position(watch, server);
		a->facts.port = server->endpoint.port;
		snprintf(a->facts.why, sizeof(a->facts.why), "no answer in time");
		struct server_peer peer = { .protocol = PROTOCOL_REDIS,
					    .login = server_login_of(pool, server),
					    .client_name = foreign_client_own_name(server),
					    .timeout_ms = TIMEOUT_MS,
					    .answer_max = ANSWER_MAX };
		primary_watch_aim(s->primaries, pool, server, &peer);
		a->replica_rule = replica_rule_of(pool, server);
		a->conn = server_conn_new(s->loop, &peer, &events, a);
	}
}

struct survey *survey_new(struct io_loop *l, const struct pool_spec *ring,
			  const struct pool_spec *next, const struct transition_rules *rules,
			  const struct restart_watch *watch, const struct primary_watch *primaries,
			  survey_fn done, void *ctx)
{
	size_t most = ring->server_count + next->server_count + 1;
	struct survey *s = xcalloc(1, sizeof(*s));
	*s = (struct survey){ .loop = l,
			      .primaries = primaries,
			      .asked = calloc(most, sizeof(*s->asked)),
			      .result = calloc(most, sizeof(*s->result)),
			      .store = rules->storage,
			      .gives_events = next->allow_config,
			      .done = done,
			      .ctx = ctx };
	if (!s->asked || !s->result) abort();
	survey_add(s, next, true, ring, rules, watch);
	survey_add(s, ring, false, ring, rules, watch);
	for (uint32_t i = 0; i < s->count; i++)
		redis_memory_init(&s->asked[i].facts.memory, ring, next);
	io_timer_init(&s->timer, l, survey_on_timer, s);
	io_timer_set(&s->timer, s->count > 0 ? TIMEOUT_MS * 1000ull : 0);
	return s;
}

void survey_free(struct survey **survey)
{
	struct survey *s = *survey;
	if (!s) return;
	io_timer_stop(&s->timer);
	for (uint32_t i = 0; i < s->count; i++) {
		server_conn_free(&s->asked[i].conn);
		redis_trial_fini(&s->asked[i].trial);
		search_indexes_fini(&s->asked[i].facts.indexes);
		json_decref(s->asked[i].settings);
		scratch_fini(&s->asked[i].sample);
		free(s->asked[i].facts.name);
		free(s->asked[i].facts.host);
	}
	free(s->asked);
	free(s->result);
	free(s);
	*survey = NULL;
}

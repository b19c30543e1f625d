#include "agent/coordinate/survey.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/transition.h"
#include "agent/server/server_label.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool_state.h"
#include "common/model/ring_body.h"
#include "common/proto/codec_resp.h"
#include "common/proto/redis_import.h"

enum {
	TIMEOUT_MS = 3000,
	ANSWER_MAX = 1 << 20,
	DUMP_VERSION_BYTES = 10, /* at the end of a dump: version of its format, checksum */
};

#define TEST_KEY RESP_OWN_PREFIX "test"

struct asked_server {
	struct survey *survey;
	struct surveyed facts;
	struct server_conn *conn;
	bool ended;
};

struct survey {
	struct io_loop *loop;
	struct asked_server *asked;
	uint32_t count;
	struct surveyed *result;
	struct io_timer timer; /* the end of a stage */
	bool tries;	       /* the second stage: can targets read dumps? */
	char *dump;	       /* from the source with the newest format    */
	size_t dump_size;
	unsigned dump_version;
	survey_fn done;
	void *ctx;
};

/* --- asking -------------------------------------------------------------------------------- */

static void ask(struct asked_server *a, server_answer_fn fn, const struct slice *args,
		unsigned count)
{
	struct scratch request = { 0 };
	resp_put_head(&request, '*', count);
	for (unsigned i = 0; i < count; i++) resp_put_bulk(&request, args[i]);
	server_conn_ask(a->conn, SERVER_RESP, scratch_slice(&request), fn, a);
	scratch_fini(&request);
}

/* clang-format off */
#define ASK(a, fn, ...) \
	ask(a, fn, (const struct slice[]){ __VA_ARGS__ }, \
	    sizeof((const struct slice[]){ __VA_ARGS__ }) / sizeof(struct slice))
/* clang-format on */

static void asked_end(struct asked_server *a)
{
	struct survey *s = a->survey;
	a->ended = true;
	for (uint32_t i = 0; i < s->count; i++)
		if (!s->asked[i].ended) return;
	io_timer_set(&s->timer, 0);
}

/* --- what a server says of itself ---------------------------------------------------------- */

static void on_info(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	struct surveyed *f = &a->facts;
	char text[80], port[12] = "";
	if (answer->why) return;
	struct slice info = resp_text(answer->bytes);
	if (!info.p) return;
	redis_info_field(info, "run_id", f->run_id, sizeof(f->run_id));
	redis_info_field(info, "redis_version", f->version, sizeof(f->version));
	redis_info_field(info, "maxmemory_policy", f->policy, sizeof(f->policy));
	if (redis_info_field(info, "aof_enabled", text, sizeof(text)) && text[0] == '1')
		f->persistence = PERSISTENCE_SOME;
	redis_info_field(info, "master_replid2", f->copied.id, sizeof(f->copied.id));
	if (redis_info_field(info, "second_repl_offset", text, sizeof(text)))
		f->copied.offset = strtoll(text, NULL, 10) - 1; /* Redis counts one more */
	if (!redis_info_field(info, "role", text, sizeof(text)) || strcmp(text, "slave") != 0)
		return;
	redis_info_field(info, "master_host", text, sizeof(text));
	redis_info_field(info, "master_port", port, sizeof(port));
	snprintf(f->master, sizeof(f->master), "%s:%s", text, port);
}

/* "save" and its value: when that is not empty, the server writes snapshots. Some refuse to answer.
 */
static void on_save(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	size_t head;
	uint64_t count;
	if (answer->why || !resp_array(answer->bytes, &head, &count) || count != 2) return;
	struct slice name = resp_value(answer->bytes.p + head, answer->bytes.n - head);
	head += name.n;
	struct slice value = resp_text(resp_value(answer->bytes.p + head, answer->bytes.n - head));
	if (!value.p) return;
	if (value.n > 0) a->facts.persistence = PERSISTENCE_SOME;
	else if (a->facts.persistence == PERSISTENCE_UNKNOWN)
		a->facts.persistence = PERSISTENCE_NONE;
}

/* Returns the time in seconds and microseconds, the number of keys without our own, and the label
 * or "". */
static const char facts_script[] =
    "local t=redis.call('TIME')\n"
    "local n,c=0,'0'\n"
    "local all=redis.call('DBSIZE')\n"
    "if all<=10000 then\n"
    " repeat\n"
    "  local r=redis.call('SCAN',c,'COUNT',1000)\n"
    "  c=r[1]\n"
    "  for _,k in ipairs(r[2]) do if string.sub(k,1,9)=='twinring:' then n=n+1 end end\n"
    " until c=='0'\n"
    "end\n"
    "return {t[1]..'',t[2]..'',(all>n and all-n or 0)..'',redis.call('GET',KEYS[1]) or ''}";

static void on_facts(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	struct surveyed *f = &a->facts;
	struct slice parts[4] = { { 0 } };
	size_t at;
	uint64_t count;
	if (answer->why) return; /* with the next connection all is asked again */
	bool told = resp_array(answer->bytes, &at, &count) && count == 4;
	for (int i = 0; told && i < 4; i++) {
		struct slice v = resp_value(answer->bytes.p + at, answer->bytes.n - at);
		parts[i] = resp_text(v);
		told = parts[i].p != NULL;
		at += v.n;
	}
	if (!told) {
		size_t n = answer->bytes.n < 120 ? answer->bytes.n : 120;
		snprintf(f->why, sizeof(f->why), "it does not say what it holds: %.*s", (int)n,
			 answer->bytes.p);
		f->why[strcspn(f->why, "\r\n")] = 0;
		return;
	}
	/* The CRLF behind each number ends it. */
	int64_t ms = strtoll(parts[0].p, NULL, 10) * 1000 + strtoll(parts[1].p, NULL, 10) / 1000;
	f->clock_ms = ms - (int64_t)(clock_wall_us() / 1000);
	f->keys = strtoull(parts[2].p, NULL, 10);
	f->has_label = parts[3].n > 0 && label_parse(parts[3], &f->label);
	f->answers = true;
}

/* Each server of a store has a label, so DUMP of it returns a dump in the format of that server. */
static void on_dump(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	struct survey *s = a->survey;
	if (answer->why) return;
	struct slice dump = resp_text(answer->bytes);
	if (a->facts.is_source && dump.n > DUMP_VERSION_BYTES) {
		const unsigned char *end = (const unsigned char *)dump.p + dump.n;
		unsigned version = end[-DUMP_VERSION_BYTES] | end[1 - DUMP_VERSION_BYTES] << 8;
		if (!s->dump || version > s->dump_version) {
			free(s->dump);
			s->dump = xmalloc(dump.n);
			memcpy(s->dump, dump.p, dump.n);
			s->dump_size = dump.n;
			s->dump_version = version;
		}
	}
	asked_end(a);
}

/* --- can it read what others write? -------------------------------------------------------- */

static void on_restored(void *ctx, const struct server_answer *answer)
{
	struct asked_server *a = ctx;
	if (answer->why) return;
	a->facts.reads_dumps = answer->bytes.n > 0 && answer->bytes.p[0] == '+';
	if (!a->facts.reads_dumps) {
		size_t n = answer->bytes.n < 150 ? answer->bytes.n : 150;
		snprintf(a->facts.why, sizeof(a->facts.why), "%.*s", (int)n, answer->bytes.p);
		a->facts.why[strcspn(a->facts.why, "\r\n")] = 0;
	}
}

static void on_test_deleted(void *ctx, const struct server_answer *answer)
{
	if (!answer->why) asked_end(ctx);
}

static bool is_to_be_tried(const struct asked_server *a)
{
	const struct surveyed *f = &a->facts;
	return f->answers && f->is_target && !f->is_source && !f->master[0];
}

static void asked_try(struct asked_server *a)
{
	const struct survey *s = a->survey;
	ASK(a, on_restored, SLICE("RESTORE"), SLICE(TEST_KEY), SLICE("1000"),
	    ((struct slice){ s->dump, s->dump_size }), SLICE("REPLACE"));
	ASK(a, on_test_deleted, SLICE("DEL"), SLICE(TEST_KEY));
}

static bool survey_try(struct survey *s)
{
	bool any = false;
	s->tries = true;
	for (uint32_t i = 0; i < s->count; i++) {
		struct asked_server *a = &s->asked[i];
		a->ended = !s->dump || !is_to_be_tried(a) || !server_conn_up(a->conn);
		any |= !a->ended;
	}
	for (uint32_t i = 0; i < s->count; i++)
		if (!s->asked[i].ended) asked_try(&s->asked[i]);
	return any;
}

/* --- all of them --------------------------------------------------------------------------- */

static void survey_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct survey *s = owner;
	if (!s->tries && survey_try(s)) {
		io_timer_set(&s->timer, TIMEOUT_MS * 1000);
		return;
	}
	for (uint32_t i = 0; i < s->count; i++) s->result[i] = s->asked[i].facts;
	s->done(s->ctx, s->result, s->count);
}

static void asked_on_up(void *ctx)
{
	struct asked_server *a = ctx;
	if (a->survey->tries || a->ended) return;
	ASK(a, on_info, SLICE("INFO"));
	ASK(a, on_save, SLICE("CONFIG"), SLICE("GET"), SLICE("save"));
	ASK(a, on_facts, SLICE("EVAL"), slice_of(facts_script), SLICE("1"), SLICE(REDIS_LABEL_KEY));
	ASK(a, on_dump, SLICE("DUMP"), SLICE(REDIS_LABEL_KEY));
}

static void asked_on_down(void *ctx, const char *why)
{
	struct asked_server *a = ctx;
	if (!a->facts.answers) snprintf(a->facts.why, sizeof(a->facts.why), "%s", why);
}

static struct replication_position watch_position(const struct restart_watch *w,
						  const struct server_spec *s);

static void survey_add(struct survey *s, const struct pool_spec *pool, bool is_next,
		       const struct pool_spec *ring, const struct transition_rules *rules,
		       const struct restart_watch *watch)
{
	static const struct server_conn_events events = { asked_on_up, asked_on_down };
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *server = &pool->servers[i];
		struct asked_server *a = s->asked;
		if (transition_is_lost_box(rules, ring, server)) continue;
		while (a < s->asked + s->count &&
		       (a->facts.port != server->port || strcmp(a->facts.host, server->host) != 0))
			a++;
		a->facts.is_target |= is_next;
		a->facts.is_source |= !is_next;
		if (a < s->asked + s->count) continue;
		s->count++;
		a->survey = s;
		a->facts.name = xstrdup(server->ring_name);
		a->facts.host = xstrdup(server->host);
		a->facts.written = watch_position(watch, server);
		a->facts.port = server->port;
		a->facts.reads_dumps = true;
		snprintf(a->facts.why, sizeof(a->facts.why), "no answer in time");
		struct server_peer peer = { .host = server->host,
					    .port = server->port,
					    .protocol = PROTOCOL_REDIS,
					    .login = server_login_of(pool),
					    .timeout_ms = TIMEOUT_MS,
					    .answer_max = ANSWER_MAX };
		a->conn = server_conn_new(s->loop, &peer, &events, a);
	}
}

struct survey *survey_new(struct io_loop *l, const struct pool_spec *ring,
			  const struct pool_spec *next, const struct transition_rules *rules,
			  const struct restart_watch *watch, survey_fn done, void *ctx)
{
	size_t most = ring->server_count + next->server_count + 1;
	struct survey *s = xcalloc(1, sizeof(*s));
	*s = (struct survey){ .loop = l,
			      .asked = calloc(most, sizeof(*s->asked)),
			      .result = calloc(most, sizeof(*s->result)),
			      .done = done,
			      .ctx = ctx };
	if (!s->asked || !s->result) abort();
	survey_add(s, next, true, ring, rules, watch);
	survey_add(s, ring, false, ring, rules, watch);
	io_timer_init(&s->timer, l, survey_on_timer, s);
	io_timer_set(&s->timer, TIMEOUT_MS * 1000);
	return s;
}

void survey_free(struct survey **survey)
{
	struct survey *s = *survey;
	if (!s) return;
	io_timer_stop(&s->timer);
	for (uint32_t i = 0; i < s->count; i++) {
		server_conn_free(&s->asked[i].conn);
		free(s->asked[i].facts.name);
		free(s->asked[i].facts.host);
	}
	free(s->asked);
	free(s->result);
	free(s->dump);
	free(s);
	*survey = NULL;
}

enum { CLOCK_NOTE_MS = 5000 };

/* --- helpers ------------------------------------------------------------------------------- */

static const struct surveyed *facts_of(const struct target_question *q, const struct server_spec *s)
{
	for (uint32_t i = 0; i < q->count; i++)
		if (q->servers[i].port == s->port && strcmp(q->servers[i].host, s->host) == 0)
			return &q->servers[i];
	return NULL;
}

__attribute__((format(printf, 2, 3))) static void refuse(struct target_answer *out,
							 const char *format, ...)
{
	if (!out->ok) return; /* the first reason counts */
	va_list args;
	va_start(args, format);
	vsnprintf(out->why, sizeof(out->why), format, args);
	va_end(args);
	out->ok = false;
}

/* --- whose data are where? ----------------------------------------------------------------- */

/* Is it the label that we have written to the server of this name? Another server has it only as a
 * replica of that one. */
static bool has_label_of(const struct target_question *q, const struct surveyed *f,
			 const char *name)
{
	const struct label *l = &f->label, *ours = &q->order->label;
	return f->has_label && strcmp(l->cluster, ours->cluster) == 0 &&
	       strcmp(l->pool, ours->pool) == 0 && strcmp(l->server, name) == 0 &&
	       strcmp(l->ring, q->order->in_force) == 0;
}

/* A replica that was detached long ago has the label of its master, too, but not its last writes.
 */
static bool has_writes_of(const struct surveyed *copy, const struct surveyed *master)
{
	return master->written.id[0] && strcmp(copy->copied.id, master->written.id) == 0 &&
	       copy->copied.offset >= master->written.offset;
}

/* An operator says that this server has the data of `name`. Refuse if it cannot have. Keys without
 * a label are believed, because a tool may have copied them. */
static bool refuse_wrong_copy(const struct target_question *q, const struct surveyed *f,
			      const char *name, struct target_answer *out)
{
	const char *copy_of = f->has_label ? f->label.server : "";
	if (strcmp(copy_of, name) == 0 || (!copy_of[0] && f->keys > 0)) return false;
	refuse(out,
	       "%.60s: has_data names %.80s:%u, but that server %s%.60s. twinringctl transition "
	       "abort %.60s; then name the right server",
	       name, f->host, f->port, copy_of[0] ? "has the label of " : "is empty", copy_of,
	       q->ring->name);
	return true;
}

/* Nobody reads the old server any more, and the new one is no source: what it has of keys that the
 * next ring gives to others would stay there. */
static bool refuse_two_changes(const struct target_question *q, const char *name,
			       struct target_answer *out)
{
	if (!transition_gives_keys_away(q->ring, q->next)) return false;
	refuse(out,
	       "%.60s: its new server has its data already, but the same change gives some of its "
	       "keys to others, which would not get them. twinringctl transition abort %.60s; then "
	       "replace %.60s with --has-data, and make the other changes when that is done",
	       name, q->ring->name, name);
	return true;
}

/* The address of this name changes: is the new server a copy of the old one? */
static void check_replaced(const struct target_question *q, const struct server_spec *now,
			   const struct server_spec *old, struct target_answer *out)
{
	const struct surveyed *new_box = facts_of(q, now), *old_box = facts_of(q, old);
	const char *name = now->ring_name;
	if (!new_box || !new_box->answers || new_box->master[0]) return;
	if (names_have(q->has_data, name) && refuse_wrong_copy(q, new_box, name, out)) return;
	if (transition_is_lost(&q->state->transition->rules, name)) return; /* decided already */
	if (new_box->is_source) return;
	if (names_have(q->has_data, name)) {
		if (!refuse_two_changes(q, name, out))
			json_array_append_new(out->has_data, json_string(name));
		return;
	}
	if (new_box->keys == 0 || names_apply_to(q->discard, name)) return;
	if (names_have(q->had_data, name)) {
		if (refuse_two_changes(q, name, out)) return;
		refuse(out,
		       "%.60s: has_data was written before this change could begin, "
		       "and the old server may have taken writes since. To keep what the old one "
		       "holds: twinringctl transition discard %.60s %.60s; to give it up for what "
		       "the new one holds: twinringctl transition lose %.60s %.60s",
		       name, q->ring->name, name, q->ring->name, name);
		return;
	}
	const bool was_replica = has_label_of(q, new_box, name);
	if (!old_box->answers && was_replica && has_writes_of(new_box, old_box)) {
		if (refuse_two_changes(q, name, out)) return;
		out->by_label = true;
		json_array_append_new(out->has_data, json_string(name));
		return;
	}
	const char *why = old_box->answers ? "both its old and its new server hold keys"
			  : was_replica
			      ? "its old server is away, and the new one may lack its last writes"
			      : "its old server is away, and the new one holds keys";
	refuse(out,
	       "%.60s: %s. If the new one has its data, as a promoted replica has, write has_data: "
	       "{%.60s: \"%.80s:%u\"} into the spec; if what it holds is of no use: twinringctl "
	       "transition discard %.60s %.60s",
	       name, why, name, now->host, now->port, q->ring->name, name);
}

/* --- sources ------------------------------------------------------------------------------- */

static void check_source(const struct target_question *q, const struct server_spec *s,
			 struct target_answer *out)
{
	const struct surveyed *f = facts_of(q, s);
	if (transition_is_lost(&q->state->transition->rules, s->ring_name) ||
	    names_have(out->has_data, s->ring_name) || f->answers)
		return;
	refuse(
	    out,
	    "%.60s (%.80s:%u) does not answer, and its keys are nowhere else: %.100s. This waits "
	    "for it; to give its keys up: twinringctl transition lose %.60s %.60s",
	    s->ring_name, s->host, s->port, f->why, q->ring->name, s->ring_name);
}

/* --- targets ------------------------------------------------------------------------------- */

static bool evicts(const struct surveyed *f)
{
	return f->policy[0] && strcmp(f->policy, "noeviction") != 0;
}

/* May it evict keys that never expire? Volatile policies do not. */
static bool evicts_any(const struct surveyed *f)
{
	return strncmp(f->policy, "allkeys", 7) == 0;
}

static void check_worse(const struct target_question *q, const struct surveyed *f,
			struct target_answer *out)
{
	static const char accept[] = "if that is meant: moving: {accept_worse: true}";
	for (uint32_t i = 0; i < q->count && !q->accept_worse; i++) {
		const struct surveyed *from = &q->servers[i];
		if (!from->is_source || !from->answers) continue;
		if ((evicts(f) && !evicts(from)) || (evicts_any(f) && !evicts_any(from)))
			refuse(
			    out,
			    "%.60s may throw keys away when its memory is full (maxmemory-policy "
			    "%s), %.60s does not (%s); %s",
			    f->name, f->policy, from->name, from->policy, accept);
		if (f->persistence == PERSISTENCE_NONE && from->persistence == PERSISTENCE_SOME)
			refuse(
			    out,
			    "%.60s writes nothing to disk (no appendonly, no save), %.60s does; %s",
			    f->name, from->name, accept);
	}
}

static void check_target(const struct target_question *q, const struct server_spec *s,
			 struct target_answer *out)
{
	const struct surveyed *f = facts_of(q, s);
	if (!f) { /* an operator has given it up */
		if (pool_server_gets_keys(q->ring, q->next, s->ring_name))
			refuse(out,
			       "%.60s was given up, but keys are to move there: transition abort; "
			       "then start or replace it, and transition retry",
			       s->ring_name);
		return;
	}
	if (!f->answers) {
		if (!f->is_source) refuse(out, "server %.60s: %.150s", s->ring_name, f->why);
		return; /* else a source that does not answer */
	}
	if (f->master[0])
		refuse(
		    out,
		    "%.60s (%.80s:%u) is a replica of %s: what is written there would be gone with "
		    "the next sync; REPLICAOF NO ONE first",
		    s->ring_name, s->host, s->port, f->master);
	if (f->is_source) return;
	if (!f->reads_dumps)
		refuse(out, "%.60s (version %s) cannot read what the other servers write: %.150s",
		       s->ring_name, f->version, f->why);
	check_worse(q, f, out);
}

static void note_clocks(const struct target_question *q, struct target_answer *out)
{
	for (uint32_t i = 0; i < q->count && !out->notes[0]; i++) {
		const struct surveyed *f = &q->servers[i];
		if (!f->answers || (f->clock_ms < CLOCK_NOTE_MS && f->clock_ms > -CLOCK_NOTE_MS))
			continue;
		snprintf(out->notes, sizeof(out->notes),
			 "the clock of %.60s is %lld s %s that of the coordinator", f->name,
			 llabs(f->clock_ms) / 1000LL, f->clock_ms > 0 ? "ahead of" : "behind");
	}
}

static void check_label(const struct target_question *q, const struct surveyed *f,
			struct target_answer *out)
{
	char why[LABEL_WHY_MAX];
	if (f->answers && f->has_label &&
	    server_label_change(&f->label, q->order, why) == LABEL_CONFLICT)
		refuse(out, "%.60s: %.300s", f->name, why);
}

void target_check(const struct target_question *q, struct target_answer *out)
{
	*out = (struct target_answer){ .ok = true, .has_data = json_array() };
	for (uint32_t i = 0; i < q->count; i++) check_label(q, &q->servers[i], out);
	for (uint32_t i = 0; i < q->next->server_count; i++) {
		const struct server_spec *now = &q->next->servers[i];
		const struct server_spec *old = pool_spec_server(q->ring, now->ring_name);
		check_target(q, now, out);
		if (old && !server_spec_same(old, now)) check_replaced(q, now, old, out);
	}
	for (uint32_t i = 0; i < q->ring->server_count; i++)
		check_source(q, &q->ring->servers[i], out);
	note_clocks(q, out);
}

/* --- restarted servers --------------------------------------------------------------------- */

enum { WATCH_EVERY_MS = 3000, WATCH_TIMEOUT_MS = 1000, WATCH_AT_ONCE = 64, WATCH_KEY_MAX = 600 };

struct watched_server {
	struct restart_watch *owner;
	char *key; /* "host port name" */
	char *host, *name;
	uint16_t port;
	struct probe *probe;
	char incarnation[PROBE_INCARNATION_MAX];
	struct replication_position written;
	bool wanted, due;
	bool out;		     /* ejected or lost: not asked, but `written` is kept */
	uint64_t begun_us, asked_us; /* the latest probe, and the latest that has ended */
	UT_hash_handle hh;
};

struct restart_watch {
	struct io_loop *loop;
	struct watched_server *servers;
	struct io_timer round;
	uint32_t running;
	enum probe_kind kind;
	struct server_login login;
	void (*on_restart)(void *ctx, const char *server, const char *why);
	void *ctx;
};

static void watch_probe_due(struct restart_watch *w);

static void watched_on_probed(void *ctx, const struct probe_result *r)
{
	struct watched_server *x = ctx;
	struct restart_watch *w = x->owner;
	x->probe = NULL;
	x->asked_us = x->begun_us;
	w->running--;
	bool known = r->outcome == PROBE_GOOD && r->incarnation[0];
	bool other = known && x->incarnation[0] && strcmp(x->incarnation, r->incarnation) != 0;
	if (known) snprintf(x->incarnation, sizeof(x->incarnation), "%s", r->incarnation);
	if (known) x->written = r->written;
	watch_probe_due(w);
	if (other) w->on_restart(w->ctx, x->name, "was restarted: what it held may be gone");
}

static void watch_probe_due(struct restart_watch *w)
{
	struct watched_server *x, *next;
	HASH_ITER (hh, w->servers, x, next) {
		if (w->running >= WATCH_AT_ONCE) return;
		if (!x->due || x->probe || x->out) continue;
		struct probe_target t = { .kind = w->kind,
					  .host = x->host,
					  .port = x->port,
					  .pool = "",
					  .server = x->name,
					  .login = w->login,
					  .timeout_ms = WATCH_TIMEOUT_MS,
					  .asks_position = true };
		x->due = false;
		x->begun_us = clock_now_us();
		w->running++;
		x->probe = probe_start(w->loop, &t, watched_on_probed, x);
	}
}

static void watch_on_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct restart_watch *w = owner;
	struct watched_server *x, *next;
	HASH_ITER (hh, w->servers, x, next) {
		x->due = true;
	}
	watch_probe_due(w);
	io_timer_set(&w->round, WATCH_EVERY_MS * 1000ull);
}

static void watched_stop(struct watched_server *x)
{
	if (x->probe) x->owner->running--;
	probe_cancel(&x->probe);
	x->incarnation[0] = 0;
	x->due = true;
}

static void watched_free(struct watched_server *x)
{
	watched_stop(x);
	HASH_DEL(x->owner->servers, x);
	free(x->key);
	free(x->host);
	free(x->name);
	free(x);
}

static struct watched_server *watched_find(const struct restart_watch *w,
					   const struct server_spec *s, char key_out[WATCH_KEY_MAX])
{
	struct watched_server *x;
	snprintf(key_out, WATCH_KEY_MAX, "%.250s %u %.250s", s->host, s->port, s->ring_name);
	HASH_FIND_STR(w->servers, key_out, x);
	return x;
}

static struct replication_position watch_position(const struct restart_watch *w,
						  const struct server_spec *s)
{
	char key[WATCH_KEY_MAX];
	const struct watched_server *x = watched_find(w, s, key);
	return x ? x->written : (struct replication_position){ 0 };
}

static void watched_want(struct restart_watch *w, const struct server_spec *s, bool out)
{
	char key[WATCH_KEY_MAX];
	struct watched_server *x = watched_find(w, s, key);
	if (!x) {
		x = calloc(1, sizeof(*x));
		if (!x || !(x->key = strdup(key)) || !(x->host = strdup(s->host)) ||
		    !(x->name = strdup(s->ring_name)))
			abort();
		x->owner = w;
		x->port = s->port;
		x->due = true;
		HASH_ADD_KEYPTR(hh, w->servers, x->key, strlen(x->key), x);
	}
	x->out = out && (x->out || !x->wanted); /* only if it is out in both rings */
	x->wanted = true;
}

static void watch_ring(struct restart_watch *w, const struct pool_state *state,
		       const struct pool_spec *ring, const struct pool_spec *p, bool is_next)
{
	for (uint32_t i = 0; i < p->server_count; i++) {
		const struct server_spec *s = &p->servers[i];
		const bool lost =
		    state->transition && transition_is_lost_box(&state->transition->rules, ring, s);
		watched_want(w, s, lost || tree_server_ejection(state, ring, s, is_next));
	}
}

void restart_watch_set(struct restart_watch *w, const struct pool_state *state,
		       const struct pool_spec *ring, const struct pool_spec *next)
{
	struct watched_server *x, *after;
	w->kind = next->protocol == PROTOCOL_REDIS ? PROBE_REDIS : PROBE_MEMCACHED;
	const struct server_login login = server_login_of(next);
	server_login_copy(&w->login, &login);
	HASH_ITER (hh, w->servers, x, after) {
		x->wanted = false;
	}
	watch_ring(w, state, ring, ring, false);
	watch_ring(w, state, ring, next, true);
	HASH_ITER (hh, w->servers, x, after) {
		if (!x->wanted) watched_free(x);
		else if (x->out) watched_stop(x);
	}
	if (!io_timer_armed(&w->round)) watch_on_timer(0, 0, w);
	else watch_probe_due(w);
}

bool restart_watch_asked_since(struct restart_watch *w, uint64_t since_us)
{
	bool all = true;
	struct watched_server *x, *next;
	HASH_ITER (hh, w->servers, x, next) {
		if (x->out || x->asked_us >= since_us) continue;
		x->due |= x->begun_us < since_us;
		all = false;
	}
	if (!all) watch_probe_due(w);
	return all;
}

void restart_watch_forget(struct restart_watch *w)
{
	struct watched_server *x, *next;
	HASH_ITER (hh, w->servers, x, next) {
		x->incarnation[0] = 0;
	}
}

struct restart_watch *
restart_watch_new(struct io_loop *l,
		  void (*on_restart)(void *ctx, const char *server, const char *why), void *ctx)
{
	struct restart_watch *w = xcalloc(1, sizeof(*w));
	*w = (struct restart_watch){ .loop = l, .on_restart = on_restart, .ctx = ctx };
	io_timer_init(&w->round, l, watch_on_timer, w);
	return w;
}

void restart_watch_free(struct restart_watch **w)
{
	if (!*w) return;
	struct watched_server *x, *next;
	io_timer_stop(&(*w)->round);
	HASH_ITER (hh, (*w)->servers, x, next) {
		watched_free(x);
	}
	server_login_copy(&(*w)->login, NULL);
	free(*w);
	*w = NULL;
}

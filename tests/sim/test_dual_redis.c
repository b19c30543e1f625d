/* Redis keys on their way from one server to another: which bytes go where, in which order, before
 * the client hears anything. Server 0 is the old owner, server 1 the new one. */
#include <stdio.h>
#include <stdlib.h>

#include "common/proto/redis/redis_batch.h"
#include "common/proto/redis/redis_digest.h"
#include "common/proto/redis/redis_pieces.h"
#include "proxy/routes/moving/flow.h"
#include "tests/sim/sim.h"

#define OPTIONS "    timeout_ms: 100\n"
#define RULES(p)                                                           \
	"\"phase\": \"" p "\", \"mode\": \"storage\", \"mark\": \"7.3\", " \
	"\"hold_park_ms\": 250, \"move_max_bytes\": 1000"
#define OLD  sim_server(0)
#define NEW  sim_server(1)
#define DUMP "*3\r\n$4\r\nDUMP\r\n:-1\r\n:0\r\n"

static struct redis_import im; /* of start()'s rules */
static const char *k, *k2;     /* keys that move from server 0 to server 1 */

static void phase(const char *rules)
{
	sim_transition("redis", 1, 2, OPTIONS, rules);
}

/* Each read is the one in many that imports its key, but for start_runs(). */
static struct sock *start(const char *rules)
{
	sim_start("redis", 1, OPTIONS, "");
	sim.w->core.flows.reads_per_import = 1;
	phase(rules);
	im = (struct redis_import){ .mark = "7.3", .keep = strstr(rules, "storage") != NULL };
	im.records_id = redis_import_records_id(im.keep, 0);
	k = sim_moving(0, 1, 0);
	k2 = sim_moving(0, 1, 1);
	return sim_client();
}

static void nothing_left(void)
{
	ck_assert_uint_eq(sim_live(), 0);
	ck_assert_uint_eq(flows_live(&sim.w->core), 0);
	sim_stop();
}

/* "GET a" as an array; words are split at single blanks. */
static struct scratch *array(const char *format, va_list args)
{
	static struct scratch out;
	char line[2000];
	uint32_t words = 1;
	vsnprintf(line, sizeof(line), format, args);
	for (const char *c = line; *c; c++) words += *c == ' ';
	scratch_clear(&out);
	resp_put_head(&out, '*', words);
	for (char *save, *w = strtok_r(line, " ", &save); w; w = strtok_r(NULL, " ", &save))
		resp_put_bulk(&out, slice_of(w));
	return &out;
}

/* The client asks. */
static void __attribute__((format(printf, 2, 3))) ask(struct sock *s, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	struct scratch *out = array(format, args);
	va_end(args);
	sim_send_bytes(s, out->p, out->n);
}

/* A server was sent exactly this. */
static void __attribute__((format(printf, 2, 3))) asked(struct sock *s, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	struct scratch *out = array(format, args);
	va_end(args);
	sim_expect_bytes(s, out->p, out->n);
}

/* Commands with ';' between them. */
static struct scratch *arrays(const char *format, va_list args)
{
	static struct scratch out;
	char text[2000];
	vsnprintf(text, sizeof(text), format, args);
	scratch_clear(&out);
	for (char *rest = text, *line; (line = strsep(&rest, ";")) != NULL;) {
		uint32_t words = 1;
		for (const char *c = line; *c; c++) words += *c == ' ';
		resp_put_head(&out, '*', words);
		for (const char *word; (word = strsep(&line, " ")) != NULL;)
			resp_put_bulk(&out, slice_of(word));
	}
	return &out;
}

static void __attribute__((format(printf, 2, 3))) ask_all(struct sock *s, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	struct scratch *out = arrays(format, args);
	va_end(args);
	sim_send_bytes(s, out->p, out->n);
}

static void __attribute__((format(printf, 2, 3))) asked_all(struct sock *s, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	struct scratch *out = arrays(format, args);
	va_end(args);
	sim_expect_bytes(s, out->p, out->n);
}

static void silent(struct sock *s)
{
	if (s) sim_expect(s, "%s", "");
}

/* A server was sent this script, by its digest. */
static void asked_script(struct sock *s, const struct scratch *eval)
{
	struct redis_digests digests = { 0 };
	struct scratch want = { 0 };
	redis_digest_put(&want, &digests, scratch_slice(eval));
	sim_expect_bytes(s, want.p, want.n);
	scratch_fini(&want);
}

#define RECORD "*3\r\n$5\r\nHMGET\r\n$16\r\ntwinring:moved:7\r\n$%zu\r\n%s\r\n"
#define INCR   "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n"
#define OWNER  (im.back ? OLD : NEW)
#define SOURCE (im.back ? NEW : OLD)

static void answer_record(const char *key, const char *record)
{
	asked(OWNER, "HMGET twinring:moved:%c%s %s", im.mark[0], im.back ? "-r" : "", key);
	sim_send(OWNER, "%s%s", record[0] == '-' ? "" : "*1\r\n", record);
}

static void asked_dump_alone(const char *key)
{
	struct scratch want = { 0 };
	redis_import_put_dump(&want, slice_of(key), &im, 1000);
	asked_script(SOURCE, &want);
	scratch_fini(&want);
}

static void asked_dump_recorded(const char *key)
{
	struct scratch want = { 0 };
	redis_import_put_dump_recorded(&want, slice_of(key), &im, 1000);
	asked_script(SOURCE, &want);
	scratch_fini(&want);
}

/* The owner has no record of the key, so the source is asked. */
static void asked_dump(const char *key)
{
	answer_record(key, "$-1\r\n");
	asked_dump_alone(key);
}

static void asked_restore(struct sock *s, const char *key)
{
	struct redis_dump dump = { .value = SLICE("DUMP\r\n"), .left_ms = -1 };
	struct scratch want = { 0 };
	redis_import_put_restore(&want, slice_of(key), &im, &dump);
	scratch_puts(&want, dump.value);
	asked_script(s, &want);
	scratch_fini(&want);
}

/* The source of a store has no such key: the target records it as moved before a write. */
static void asked_record(struct sock *s, const char *key)
{
	struct redis_dump none = redis_dump_none();
	struct scratch want = { 0 };
	none.absent = true;
	redis_import_put_restore(&want, slice_of(key), &im, &none);
	scratch_puts(&want, none.value);
	asked_script(s, &want);
	scratch_fini(&want);
	sim_send(s, ":0\r\n");
}

static void asked_unlink(struct sock *s, const char *key)
{
	struct scratch want = { 0 };
	redis_import_put_unlink(&want, slice_of(key), &im);
	asked_script(s, &want);
	scratch_fini(&want);
}

/* `piece`: its texts; "": the proxy only asks for the cursor. */
static void asked_write(struct sock *s, const char *key, const char *piece)
{
	struct redis_texts texts = { slice_of(piece), piece[0] ? 7 : 0 };
	struct scratch want = { 0 };
	redis_pieces_put_write(&want, slice_of(key), &im, &texts);
	scratch_puts(&want, texts.bytes);
	asked_script(s, &want);
	scratch_fini(&want);
}

static void asked_read(struct sock *s, const char *key, const char *cursor)
{
	struct scratch want = { 0 };
	redis_pieces_put_read(&want, slice_of(key), &im, slice_of(cursor), 1000);
	asked_script(s, &want);
	scratch_fini(&want);
}

/* `second`: may be NULL. */
static void asked_batch(struct sock *s, enum redis_batch_step step, const char *first,
			const char *second)
{
	struct scratch want = { 0 };
	redis_batch_put_head(&want, step, &im, 1000, second ? 2 : 1);
	resp_put_bulk(&want, slice_of(first));
	if (second) resp_put_bulk(&want, slice_of(second));
	asked_script(s, &want);
	scratch_fini(&want);
}

#define TEXT  "$1\r\nx\r\n"
#define PIECE TEXT TEXT TEXT TEXT TEXT TEXT TEXT

static void asked_held(struct sock *s, const char *key, const char *verb)
{
	sim_expect(s,
		   "*1\r\n$5\r\nMULTI\r\n*2\r\n$6\r\nEXISTS\r\n$%zu\r\n%s\r\n"
		   "*2\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n*1\r\n$4\r\nEXEC\r\n",
		   strlen(key), key, strlen(verb), verb, strlen(key), key);
}

#define HELD(present, value) "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:" present "\r\n" value

static void import(const char *key)
{
	asked_dump(key);
	sim_send(OLD, DUMP);
	asked_restore(NEW, key);
	sim_send(NEW, ":1\r\n");
	asked_unlink(OLD, key);
	sim_send(OLD, ":1\r\n");
}

static void error_is(struct sock *c, const char *begin)
{
	ck_assert_msg(c->out_n > strlen(begin) && memcmp(c->out, begin, strlen(begin)) == 0,
		      "got %.*s", (int)c->out_n, c->out);
	ck_assert_ptr_eq(memchr(c->out, '\n', c->out_n), c->out + c->out_n - 1);
	sock_take(c, c->out_n);
}

/* --- HOLD ---------------------------------------------------------------------------------- */

START_TEST(a_read_in_hold_is_the_sources)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "GET %s", k);
	asked_held(OLD, k, "GET");
	silent(c);
	sim_send(OLD, HELD("1", "$1\r\nx\r\n"));
	sim_expect(c, "$1\r\nx\r\n");
	silent(NEW);
	/* An error is an answer too. */
	ask(c, "GET %s", k);
	sock_take(OLD, OLD->out_n);
	sim_send(OLD, HELD("1", "-WRONGTYPE no\r\n"));
	sim_expect(c, "-WRONGTYPE no\r\n");
	nothing_left();
}
END_TEST

START_TEST(what_the_source_has_not_is_read_at_the_target)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "GET %s", k);
	asked_held(OLD, k, "GET");
	sim_send(OLD, HELD("0", "$-1\r\n"));
	asked(NEW, "GET %s", k);
	silent(c);
	sim_send(NEW, "$1\r\ny\r\n");
	sim_expect(c, "$1\r\ny\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_held_read_that_is_refused)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "GET %s", k);
	asked_held(OLD, k, "GET");
	sim_send(OLD, "+OK\r\n-LOADING no\r\n-LOADING no\r\n-EXECABORT no\r\n");
	sim_expect(c, "-LOADING no\r\n");
	ask(c, "GET %s", k);
	sock_take(OLD, OLD->out_n);
	/* A kind of reply that is new to us is the client's to understand. */
	sim_send(OLD, HELD("1", ":5\r\n"));
	sim_expect(c, ":5\r\n");
	silent(NEW);
	nothing_left();
}
END_TEST

START_TEST(a_write_in_hold_waits_and_is_refused)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "SET %s x", k);
	ask(c, "GET %s", k); /* not before the write */
	sim_pass_ms(240);
	silent(c);
	silent(OLD);
	sim_pass_ms(30);
	asked_held(OLD, k, "GET");
	error_is(c, "-TRYAGAIN ");
	sim_send(OLD, HELD("1", "$1\r\no\r\n"));
	sim_expect(c, "$1\r\no\r\n");
	silent(NEW);
	nothing_left();
}
END_TEST

START_TEST(a_write_that_hold_did_not_outlast)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "SET %s x", k);
	ask(c, "GET %s", k);
	sim_pass_ms(100);
	phase(RULES("dual"));
	import(k);
	sim_expect(NEW,
		   "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$1\r\nx\r\n*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n",
		   strlen(k), k, strlen(k), k);
	sim_send(NEW, "+OK\r\n$1\r\nx\r\n");
	sim_expect(c, "+OK\r\n$1\r\nx\r\n");
	nothing_left();
}
END_TEST

/* --- DUAL ---------------------------------------------------------------------------------- */

START_TEST(a_command_waits_until_the_source_has_let_go)
{
	struct sock *c = start(_i ? RULES("dual-r") : RULES("dual"));
	struct sock *from = NULL, *to = NULL;
	im.back = _i;
	ask(c, "INCR %s", k);
	asked_dump(k);
	from = SOURCE;
	sim_send(from, DUMP);
	to = _i ? OLD : NEW;
	asked_restore(to, k);
	silent(from);
	sim_send(to, ":1\r\n");
	asked_unlink(from, k);
	silent(to);
	sim_send(from, ":1\r\n");
	asked(to, "INCR %s", k);
	silent(c);
	sim_send(to, ":8\r\n");
	sim_expect(c, ":8\r\n");
	nothing_left();
}
END_TEST

START_TEST(what_has_moved_is_not_moved_again)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "GET %s", k);
	asked_dump(k);
	sim_send(OLD, "$-1\r\n");
	asked(NEW, "GET %s", k);
	sim_send(NEW, "$1\r\nx\r\n");
	sim_expect(c, "$1\r\nx\r\n");
	/* Nor asked for, in this epoch ... */
	phase(RULES("drain"));
	phase(RULES("dual"));
	ask(c, "GET %s", k);
	asked(NEW, "GET %s", k);
	sim_send(NEW, "$1\r\nx\r\n");
	sim_expect(c, "$1\r\nx\r\n");
	ask(c, "SUNION %s %s", k, k2);
	asked_dump(k2);
	sim_send(OLD, "-EPOCH is not 7.3: no mark\r\n");
	error_is(c, "-TRYAGAIN ");
	/* ... and only in this: the way back may have been begun in between. */
	phase("\"phase\": \"dual\", \"mode\": \"storage\", \"mark\": \"8.1\"");
	ask(c, "GET %s", k);
	im.mark = "8.1";
	answer_record(k, "$-1\r\n");
	ck_assert(OLD->out_n > 0 && memmem(OLD->out, OLD->out_n, "EVALSHA", 7));
	sock_take(OLD, OLD->out_n);
	silent(NEW);
	sim_send(OLD, "$-1\r\n");
	asked(NEW, "GET %s", k);
	sim_send(NEW, "$1\r\nx\r\n");
	sim_expect(c, "$1\r\nx\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_released_key_needs_neither_the_source_nor_a_script)
{
	struct sock *c = start(_i ? RULES("dual-r") : RULES("dual"));
	im.back = _i;
	ask(c, "INCR %s", k);
	answer_record(k, "$3\r\n7.3\r\n");
	asked(OWNER, "INCR %s", k);
	sim_send(OWNER, ":8\r\n");
	sim_expect(c, ":8\r\n");
	silent(SOURCE);
	nothing_left();
}
END_TEST

/* _i: the owner does not answer. */
START_TEST(clients_share_a_question_and_get_their_own_answers)
{
	struct sock *c = start(RULES("dual")), *d = sim_client();
	sim_feed(c, "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n", strlen(k), k);
	sim_feed(c, "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n", strlen(k2), k2);
	sim_feed(d, "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n", strlen(k2), k2);
	sim_settle();
	ck_assert(memmem(NEW->out, NEW->out_n, "*4\r\n$5\r\nHMGET", 13) == NEW->out);
	const bool k_is_first = memcmp(NEW->out + NEW->out_n - 2 - strlen(k2), k2, strlen(k2)) == 0;
	sock_take(NEW, NEW->out_n);
	if (_i) {
		sim_pass_ms(120);
		error_is(d, "-UNAVAILABLE Connection timed out");
		silent(OLD);
		sim_stop();
		return;
	}
	sim_send(NEW, "%s",
		 k_is_first ? "*2\r\n$3\r\n7.3\r\n$-1\r\n" : "*2\r\n$-1\r\n$3\r\n7.3\r\n");
	asked(NEW, "INCR %s", k);
	asked_dump_alone(k2);
	sim_send(NEW, ":8\r\n");
	sim_send(OLD, "-EPOCH is not 7.3: no mark\r\n");
	error_is(d, "-TRYAGAIN ");
	nothing_left();
}
END_TEST

/* The source may still have a key that is only recorded, or released under another mark. */
START_TEST(a_record_alone_spares_no_step)
{
	static const char *const records[] = { "$1\r\n1\r\n", "$3\r\n7.1\r\n", "-NOPERM no\r\n" };
	struct sock *c = start(RULES("dual"));
	ask(c, "INCR %s", k);
	answer_record(k, records[_i]);
	if (records[_i][0] == '$') asked_dump_recorded(k);
	else asked_dump_alone(k);
	sim_send(OLD, DUMP);
	asked_restore(NEW, k);
	sim_send(NEW, ":0\r\n");
	asked_unlink(OLD, k);
	silent(NEW);
	sim_send(OLD, ":1\r\n");
	asked(NEW, "INCR %s", k);
	sim_send(NEW, ":8\r\n");
	sim_expect(c, ":8\r\n");
	nothing_left();
}
END_TEST

/* _i 1: the release fails, and the read goes on all the same. 2: the owner has lost the record. */
START_TEST(a_recorded_key_that_the_source_lacks_is_released)
{
	struct sock *c = start(RULES("dual"));
	struct scratch want = { 0 };
	ask(c, "GET %s", k);
	answer_record(k, "$1\r\n1\r\n");
	asked_dump_recorded(k);
	sim_send(OLD, "$-1\r\n");
	redis_batch_put_head(&want, BATCH_RELEASE, &im, 0, 1);
	resp_put_bulk(&want, slice_of(k));
	asked_script(NEW, &want);
	scratch_fini(&want);
	sim_send(NEW, "%s", (const char *[]){ ":1\r\n", "-OOM no\r\n", ":0\r\n" }[_i]);
	if (_i == 2) {
		asked_dump_alone(k);
		sim_send(OLD, DUMP);
		asked_restore(NEW, k);
		sim_send(NEW, ":1\r\n");
		asked_unlink(OLD, k);
		sim_send(OLD, ":0\r\n");
	}
	asked(NEW, "GET %s", k);
	sim_send(NEW, "$1\r\nx\r\n");
	sim_expect(c, "$1\r\nx\r\n");
	nothing_left();
}
END_TEST

/* _i: the server refuses EVALSHA, and so gets texts from then on. */
START_TEST(a_script_that_the_server_lacks_goes_with_its_text)
{
	struct sock *c = start(RULES("dual"));
	struct redis_dump dump = { .value = SLICE("DUMP\r\n"), .left_ms = -1 };
	const char *keys[] = { k, k2 };
	for (int i = 0; i < 2; i++) {
		struct scratch want = { 0 };
		ask(c, "GET %s", keys[i]);
		asked_dump(keys[i]);
		sim_send(OLD, DUMP);
		redis_import_put_restore(&want, slice_of(keys[i]), &im, &dump);
		scratch_puts(&want, dump.value);
		if (!_i || i == 0) {
			asked_script(NEW, &want);
			sim_send(NEW, "%s",
				 _i ? "-NOPERM this user has no permissions to run the 'evalsha' "
				      "command\r\n"
				    : "-NOSCRIPT No matching script\r\n");
		}
		sim_expect_bytes(NEW, want.p, want.n);
		scratch_fini(&want);
		sim_send(NEW, ":1\r\n");
		asked_unlink(OLD, keys[i]);
		sim_send(OLD, ":1\r\n");
		asked(NEW, "GET %s", keys[i]);
		sim_send(NEW, "$1\r\nx\r\n");
		sim_expect(c, "$1\r\nx\r\n");
	}
	nothing_left();
}
END_TEST

/* A source that crashes may come back with an old snapshot, and with keys that it did not have:
 * what was written and deleted at the target since must not be undone by them. */
START_TEST(a_key_that_the_source_has_not_is_recorded_before_a_write)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "GET %s", k);
	asked_dump(k);
	sim_send(OLD, "$-1\r\n");
	asked(NEW, "GET %s", k);
	sim_send(NEW, "$-1\r\n");
	sim_expect(c, "$-1\r\n");
	ask(c, "GET %s", k);
	asked(NEW, "GET %s", k);
	sim_send(NEW, "$-1\r\n");
	sim_expect(c, "$-1\r\n");
	ask(c, "SET %s x", k);
	asked_dump(k);
	sim_send(OLD, "$-1\r\n");
	asked_record(NEW, k);
	asked(NEW, "SET %s x", k);
	sim_send(NEW, "+OK\r\n");
	sim_expect(c, "+OK\r\n");
	ask(c, "DEL %s", k);
	asked(NEW, "DEL %s", k);
	sim_send(NEW, ":1\r\n");
	sim_expect(c, ":1\r\n");
	nothing_left();
}
END_TEST

/* One import for a read and the write behind it. */
START_TEST(a_write_that_waits_for_a_reads_import_is_recorded)
{
	struct sock *c = start(RULES("dual")), *d = sim_client();
	ask(c, "GET %s", k);
	ask(d, "SET %s x", k);
	asked_dump(k);
	sim_send(OLD, "$-1\r\n");
	asked_record(NEW, k);
	sim_expect(NEW,
		   "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n"
		   "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$1\r\nx\r\n",
		   strlen(k), k, strlen(k), k);
	sim_send(NEW, "$-1\r\n+OK\r\n");
	sim_expect(c, "$-1\r\n");
	sim_expect(d, "+OK\r\n");
	nothing_left();
}
END_TEST

static const struct {
	const char *dump, *restore, *unlink, *error;
} failures[] = {
	{ "-EPOCH is not 7.3: no mark\r\n", NULL, NULL, "-TRYAGAIN the transition has gone on" },
	{ DUMP, "-EPOCH is not 7.3: no mark\r\n", NULL, "-TRYAGAIN the transition has gone on" },
	{ DUMP, ":1\r\n", "-EPOCH is not 7.3: no mark\r\n",
	  "-TRYAGAIN the transition has gone on" },
	{ "-BIGKEY 2000 bytes\r\n", "-EPOCH is not 7.3: no mark\r\n", NULL,
	  "-TRYAGAIN the transition has" },
	{ "-BIGKEY 2000 bytes\r\n", "$0\r\n\r\n", "*1\r\n:1\r\n", "-TRYAGAIN the key cannot be" },
	{ DUMP, "-UNREADABLE no\r\n", "", "-UNAVAILABLE Connection timed out (server s1)" },
	{ "-NOPERM no\r\n", NULL, NULL, "-TRYAGAIN the key cannot be moved: server s0 said" },
	{ DUMP, "-OOM no\r\n", NULL, "-TRYAGAIN the key cannot be moved: server s1 said" },
	{ DUMP, ":0\r\n", "-NOPERM no\r\n", "-TRYAGAIN the key cannot be moved: server s0 said" },
	{ "", NULL, NULL, "-UNAVAILABLE Connection timed out (server s0)" },
	{ DUMP, "", NULL, "-UNAVAILABLE Connection timed out (server s1)" },
	{ DUMP, ":1\r\n", "", "-UNAVAILABLE Connection timed out (server s0)" },
	{ "+OK\r\n", NULL, NULL, "-TRYAGAIN the key cannot be moved: server s0 said +OK" },
	{ DUMP, "+OK\r\n", NULL, "-TRYAGAIN the key cannot be moved: server s1 said +OK" },
	{ "*1\r\n:1\r\n", NULL, NULL, "-TRYAGAIN the key cannot be moved" },
};

/* "" is silence. false: it ended here. */
static bool answer_step(struct sock *s, const char *reply)
{
	sock_take(s, s->out_n);
	if (!reply) return false;
	if (*reply) sim_send(s, "%s", reply);
	else sim_pass_ms(120);
	return true;
}

START_TEST(a_step_that_fails_is_the_commands_failure)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "SET %s x", k);
	answer_record(k, "$-1\r\n");
	bool more = answer_step(OLD, failures[_i].dump) && failures[_i].restore &&
		    answer_step(NEW, failures[_i].restore) && failures[_i].unlink &&
		    answer_step(OLD, failures[_i].unlink);
	(void)more;
	error_is(c, failures[_i].error);
	sim_pass_ms(300);
	/* A probe may have been sent, the command was not. */
	ck_assert(!NEW || !NEW->out_n || !memmem(NEW->out, NEW->out_n, "SET\r\n", 5));
	sim_stop();
}
END_TEST

START_TEST(large_keys_are_read_where_they_are)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "GET %s", k);
	asked_dump(k);
	sim_send(OLD, "-BIGKEY 2000 bytes\r\n");
	asked_write(NEW, k, "");
	sim_send(NEW, "$0\r\n\r\n");
	asked_held(OLD, k, "GET");
	sim_send(OLD, HELD("1", "$1\r\nx\r\n"));
	sim_expect(c, "$1\r\nx\r\n");
	silent(NEW);
	nothing_left();
}
END_TEST

/* The target's cursor counts: somebody else may be copying the key, too. */
START_TEST(a_write_copies_a_large_key_in_pieces)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "INCR %s", k);
	asked_dump(k);
	sim_send(OLD, "-BIGKEY 2000 bytes\r\n");
	asked_write(NEW, k, "");
	sim_send(NEW, "$2\r\n17\r\n");
	asked_read(OLD, k, "17");
	sim_send(OLD, "*7\r\n" PIECE);
	asked_write(NEW, k, PIECE);
	sim_send(NEW, ":1\r\n");
	asked_unlink(OLD, k);
	silent(NEW);
	sim_send(OLD, ":1\r\n");
	asked(NEW, "INCR %s", k);
	sim_send(NEW, ":8\r\n");
	sim_expect(c, ":8\r\n");
	nothing_left();
}
END_TEST

/* Returns the ms until `c` has an answer. `holds`: HOLD begins after 500 ms. */
static uint32_t copy_without_end(struct sock *c, bool holds)
{
	uint32_t ms = 0;
	for (; ms < 10000 && c->out_n == 0; ms += 50) {
		const bool dumps = NEW->out_n > 0 && memmem(NEW->out, NEW->out_n, "HMGET", 5);
		if (dumps) answer_record(k, "$-1\r\n");
		const bool asks = OLD->out_n > 0;
		sock_take(OLD, OLD->out_n);
		sim_pass_ms(50);
		if (holds && ms == 500) phase(RULES("hold"));
		if (!asks) continue;
		sim_send(OLD, "%s", dumps ? "-BIGKEY 2000 bytes\r\n" : "*7\r\n" PIECE);
		sock_take(NEW, NEW->out_n);
		sim_send(NEW, "$2\r\n17\r\n");
	}
	return ms;
}

START_TEST(the_time_in_hold_does_not_count_for_a_large_key)
{
	struct sock *c = start("\"phase\": \"hold\", \"mode\": \"storage\", \"mark\": \"7.3\", "
			       "\"hold_park_ms\": 9000");
	ask(c, "INCR %s", k);
	sim_pass_ms(4500);
	phase(RULES("dual"));
	ck_assert_uint_ge(copy_without_end(c, false), 4000);
	error_is(c, "-TRYAGAIN the key is large");
	nothing_left();
}
END_TEST

/* _i: a new step of the transition comes, and the write follows it after one more piece. */
START_TEST(a_copy_without_end_holds_up_neither_its_client_nor_the_transition)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "INCR %s", k);
	const uint32_t ms = copy_without_end(c, _i);
	error_is(c, _i ? "-TRYAGAIN " : "-TRYAGAIN the key is large");
	ck_assert_uint_ge(ms, _i ? 750 : 4000);
	ck_assert_uint_le(ms, _i ? 900 : 5200);
	nothing_left();
}
END_TEST

static const struct {
	uint32_t stall_ms, lease_ms;
	bool goes_on;
} stalls[] = { { 8000, 60000, true }, { 8000, 7000, false }, { 10001, 60000, false } };

/* Both servers stall for so long, one after the other. */
START_TEST(a_stall_fails_a_command_only_after_the_timeout_or_the_lease)
{
	struct sock *c = start(RULES("dual"));
	sim_transition("redis", 1, 2, "    timeout_ms: 20000\n",
		       RULES("dual") ", \"lease_ms\": 60000");
	sim_lease(clock_boot_us() + (stalls[_i].stall_ms + stalls[_i].lease_ms) * 1000ULL);
	ask(c, "INCR %s", k);
	asked_dump(k);
	sim_pass_ms(stalls[_i].stall_ms);
	sim_send(OLD, DUMP);
	asked_restore(NEW, k);
	sim_pass_ms(stalls[_i].stall_ms);
	sim_send(NEW, ":1\r\n");
	if (stalls[_i].goes_on) {
		asked_unlink(OLD, k);
		sim_send(OLD, ":1\r\n");
		asked(NEW, "INCR %s", k);
		sim_send(NEW, ":8\r\n");
		sim_expect(c, ":8\r\n");
	} else {
		error_is(c, "-TRYAGAIN the server does not answer in time");
	}
	silent(OLD);
	silent(NEW);
	nothing_left();
}
END_TEST

/* A client deletes the key, and a checkpoint frees its record, while its dump is on the way. The
 * proxy must not send that dump again. _i: the command has used up its timeout. */
START_TEST(a_dump_from_before_a_checkpoint_is_not_sent_again)
{
	struct sock *c = start(RULES("dual"));
	sim_transition("redis", 1, 2, "    timeout_ms: 20000\n", RULES("dual"));
	ask(c, "PERSIST %s", k);
	asked_dump(k);
	sim_pass_ms(_i ? 12000 : 0);
	sim_send(OLD, DUMP);
	asked_restore(NEW, k);
	sim_pass_ms(8000);
	sim_send(NEW, "-RECORDS 5\r\n");
	if (_i) {
		error_is(c, "-TRYAGAIN the key is large");
		silent(OLD);
		silent(NEW);
		ask(c, "PERSIST %s", k);
	}
	im.records_id = 5;
	asked_dump(k);
	sim_send(OLD, "$-1\r\n");
	asked_record(NEW, k);
	asked(NEW, "PERSIST %s", k);
	sim_send(NEW, ":0\r\n");
	sim_expect(c, ":0\r\n");
	nothing_left();
}
END_TEST

/* A cache cannot wait for an operator: the write drops the key, marked as any other. */
START_TEST(keys_that_a_cache_cannot_hold_are_dropped_by_writes)
{
	struct redis_dump none = redis_dump_none();
	none.dropped = true;
	struct scratch want = { 0 };
	struct sock *c = start("\"phase\": \"dual\", \"mode\": \"cache\", \"mark\": \"7.3\", "
			       "\"move_max_bytes\": 1000");
	struct sock *d = sim_client();
	ask(c, "GET %s", k);
	ask(d, "SET %s x", k);
	asked_dump(k);
	sim_send(OLD, "-BIGKEY 2000 bytes\r\n");
	asked_write(NEW, k, "");
	sim_send(NEW, "$0\r\n\r\n");
	answer_record(k, "$-1\r\n");
	sock_take(OLD, OLD->out_n); /* the held read, and a dump for the write */
	sim_send(OLD, HELD("1", "$1\r\no\r\n") "-BIGKEY 2000 bytes\r\n");
	sim_expect(c, "$1\r\no\r\n");
	asked_write(NEW, k, "");
	sim_send(NEW, "-CANNOT RESTORE: no such module\r\n");
	redis_import_put_restore(&want, slice_of(k), &im, &none);
	scratch_puts(&want, none.value);
	asked_script(NEW, &want);
	scratch_fini(&want);
	sim_send(NEW, ":0\r\n");
	asked_unlink(OLD, k);
	sim_send(OLD, ":1\r\n");
	asked_all(NEW, "HSET twinring:moved:7 %s 7.3;SET %s x", k, k);
	sim_send(NEW, ":0\r\n+OK\r\n");
	sim_expect(d, "+OK\r\n");
	nothing_left();
}
END_TEST

START_TEST(each_read_counts_for_the_server_that_it_needed)
{
	struct sock *c = start(RULES("dual")), *d = sim_client();
	ask(c, "GET %s", k); /* and who waits for it */
	ask(d, "GET %s", k);
	import(k);
	sock_take(NEW, NEW->out_n);
	sim_send(NEW, "$1\r\nx\r\n$1\r\nx\r\n");
	sim_moving_reads(0, 2);
	ask(c, "GET %s", k);
	sim_send(NEW, "$1\r\nx\r\n");
	sim_moving_reads(1, 2);
	/* The mover was here. */
	sock_take(NEW, NEW->out_n);
	ask(c, "GET %s", k2);
	answer_record(k2, "$3\r\n7.3\r\n");
	sim_send(NEW, "$1\r\ny\r\n");
	sim_moving_reads(2, 2);
	/* Nobody has it. */
	const char *k3 = sim_moving(0, 1, 2);
	ask(c, "GET %s", k3);
	sim_send(NEW, "*1\r\n$-1\r\n");
	sim_send(OLD, "$-1\r\n");
	sim_send(NEW, "$-1\r\n");
	sim_moving_reads(2, 2);
	/* It is no read. */
	ask(c, "INCR %s", k);
	sim_send(NEW, ":1\r\n");
	sim_moving_reads(2, 2);
	/* It is large, and is read where it is. */
	ask(c, "GET %s", sim_moving(0, 1, 3));
	sim_send(NEW, "*1\r\n$-1\r\n");
	sim_send(OLD, "-BIGKEY 2000 bytes\r\n");
	sim_send(NEW, "$0\r\n\r\n");
	sim_send(OLD, HELD("1", "$1\r\nz\r\n"));
	sim_moving_reads(2, 3);
	/* Where only one of them is asked there is nothing to compare. */
	phase(RULES("drain"));
	ask(c, "GET %s", k);
	sim_send(NEW, "$1\r\nx\r\n");
	sim_moving_reads(2, 3);
	nothing_left();
}
END_TEST

START_TEST(our_own_keys_are_refused)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "GET twinring:epoch");
	error_is(c, "-ERR keys that begin with 'twinring:' ");
	ask(c, "EVAL s 2 %s twinring:epoch", k);
	error_is(c, "-ERR keys that begin with 'twinring:' ");
	silent(OLD);
	nothing_left();
}
END_TEST

START_TEST(one_import_for_all_who_wait)
{
	struct sock *c = start(RULES("dual")), *d = sim_client();
	ask(c, "INCR %s", k);
	ask(d, "INCR %s", k);
	asked_dump(k);
	sim_send(OLD, DUMP);
	ask(d, "GET %s", k);
	asked_restore(NEW, k);
	sim_send(NEW, ":1\r\n");
	asked_unlink(OLD, k);
	sim_send(OLD, ":1\r\n");
	char incr[100], get[100];
	snprintf(incr, sizeof(incr), "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n", strlen(k), k);
	snprintf(get, sizeof(get), "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", strlen(k), k);
	sim_expect(NEW, "%s%s%s", incr, incr, get);
	silent(OLD);
	sim_send(NEW, ":1\r\n:2\r\n$1\r\n2\r\n");
	sim_expect(c, ":1\r\n");
	sim_expect(d, ":2\r\n$1\r\n2\r\n");
	nothing_left();
}
END_TEST

/* Servers get a new mark before the proxies get the step that has it. */
START_TEST(a_command_waits_for_the_step_with_the_servers_mark)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "INCR %s", k);
	asked_dump(k);
	sim_send(OLD, "-EPOCH is not 7.3\r\n");
	silent(c);
	if (_i == 0) {
		phase(RULES("drain"));
		asked(NEW, "INCR %s", k);
		sim_send(NEW, ":1\r\n");
		sim_expect(c, ":1\r\n");
	} else {
		for (int i = 0; i < 20 && c->out_n == 0; i++) {
			sim_pass_ms(30);
			asked_dump(k);
			sim_send(OLD, "-EPOCH is not 7.3\r\n");
		}
		error_is(c, "-TRYAGAIN the transition has gone on");
	}
	nothing_left();
}
END_TEST

START_TEST(a_failed_import_is_told_to_all_who_wait)
{
	struct sock *c = start(RULES("dual")), *d = sim_client();
	ask(c, "INCR %s", k);
	ask(d, "INCR %s", k);
	asked_dump(k);
	sim_send(OLD, "-EPOCH is not 7.3: no mark\r\n");
	error_is(c, "-TRYAGAIN ");
	error_is(d, "-TRYAGAIN ");
	silent(NEW);
	nothing_left();
}
END_TEST

START_TEST(a_pipeline_asks_the_source_once)
{
	struct sock *c = start(RULES("dual"));
	for (int i = 0; i < 5; i++) sim_feed(c, "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n", strlen(k), k);
	sim_settle();
	import(k);
	ck_assert_uint_eq(NEW->out_n, 5 * (strlen(k) + strlen("*2\r\n$4\r\nINCR\r\n$1\r\n\r\n")) +
					  5 * (strlen(k) > 9));
	sock_take(NEW, NEW->out_n);
	silent(OLD);
	sim_send(NEW, ":1\r\n:2\r\n:3\r\n:4\r\n:5\r\n");
	sim_expect(c, ":1\r\n:2\r\n:3\r\n:4\r\n:5\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_client_that_leaves_ends_no_import)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "SET %s x", k);
	asked_dump(k);
	c->eof = true;
	sim_settle();
	sim_send(OLD, DUMP);
	asked_restore(NEW, k);
	sim_send(NEW, ":1\r\n");
	asked_unlink(OLD, k);
	sim_send(OLD, ":1\r\n");
	asked(NEW, "SET %s x", k);
	sim_send(NEW, "+OK\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_lost_source_counts_as_empty)
{
	struct sock *c = start(RULES("dual") ", \"lost\": [\"s0\"]");
	ask(c, "SET %s x", k);
	asked(NEW, "SET %s x", k);
	sim_send(NEW, "+OK\r\n");
	sim_expect(c, "+OK\r\n");
	phase(RULES("hold") ", \"lost\": [\"s0\"]");
	ask(c, "GET %s", k);
	asked(NEW, "GET %s", k);
	sim_send(NEW, "$1\r\nx\r\n");
	sim_expect(c, "$1\r\nx\r\n");
	nothing_left();
}
END_TEST

/* The new server has died for good, and the change is undone. The old one may have kept a copy. */
START_TEST(on_the_way_back_a_lost_server_may_have_left_a_copy)
{
	struct sock *c = start(RULES("dual-r") ", \"lost\": [\"s1\"]");
	struct redis_import way = { .mark = im.mark, .back = true, .keep = true };
	struct redis_dump none = redis_dump_none();
	struct scratch want = { 0 };
	redis_import_put_restore(&want, slice_of(k), &way, &none);
	scratch_puts(&want, none.value);
	for (int i = 0; i < 2; i++) { /* the second time it is known */
		ask(c, "GET %s", k);
		if (i == 0) {
			asked_script(OLD, &want);
			sim_send(OLD, "-OOM command not allowed\r\n"); /* reads need no record */
		}
		asked(OLD, "GET %s", k);
		sim_send(OLD, "$1\r\nx\r\n");
		sim_expect(c, "$1\r\nx\r\n");
	}
	scratch_fini(&want);
	nothing_left();
}
END_TEST

/* --- several keys -------------------------------------------------------------------------- */

static void waits_and_is_refused(struct sock *c)
{
	sim_pass_ms(240);
	silent(c);
	sim_pass_ms(30);
	error_is(c, "-TRYAGAIN ");
}

START_TEST(no_part_of_a_write_runs_in_hold)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "MSET %s x %s y", k, sim_key(0, 0));
	waits_and_is_refused(c);
	ask(c, "DEL %s %s", sim_key(0, 0), k);
	waits_and_is_refused(c);
	silent(OLD);
	nothing_left();
}
END_TEST

START_TEST(a_split_write_waits_for_hold_to_end)
{
	struct sock *c = start(RULES("hold"));
	const char *stays = sim_moving(0, 0, 0);
	ask(c, "MSET %s x %s y", k, stays);
	sim_pass_ms(200);
	silent(OLD);
	phase(RULES("drain"));
	asked(NEW, "MSET %s x", k);
	asked(OLD, "MSET %s y", stays);
	sim_send(NEW, "+OK\r\n");
	sim_send(OLD, "+OK\r\n");
	sim_expect(c, "+OK\r\n");
	nothing_left();
}
END_TEST

/* PREPARE sends all of them straight to the server. */
START_TEST(a_split_write_overtakes_no_parked_write)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "INCR %s", k);
	ask(c, "INCR %s", k2);
	ask(c, "DEL %s %s", k, k2);
	phase(RULES("prepare"));
	sim_expect(OLD,
		   "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n"
		   "*3\r\n$3\r\nDEL\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n",
		   strlen(k), k, strlen(k2), k2, strlen(k), k, strlen(k2), k2);
	sim_send(OLD, ":1\r\n:1\r\n:2\r\n");
	sim_expect(c, ":1\r\n:1\r\n:2\r\n");
	nothing_left();
}
END_TEST

START_TEST(the_waits_of_a_pipeline_do_not_add_up)
{
	struct sock *c = start(RULES("hold"));
	for (int i = 0; i < 3; i++) ask(c, "INCR %s", k);
	sim_pass_ms(270);
	for (int i = 0; i < 2; i++) sim_take_line(c, "-TRYAGAIN");
	error_is(c, "-TRYAGAIN ");
	nothing_left();
}
END_TEST

/* The parts of MGET wait behind the write. The proxy acknowledges a step only when no request uses
 * an earlier snapshot. */
START_TEST(a_request_whose_parts_wait_keeps_no_old_snapshot)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "INCR %s", k);
	ask(c, "INCR %s", k2);
	ask(c, "MGET %s %s", k, k2);
	phase(RULES("hold-r"));
	ck_assert_uint_eq(sim.snapshots_alive, 1);
	silent(c);
	sim_stop();
}
END_TEST

START_TEST(a_read_that_hold_cannot_answer_waits)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "SUNION %s %s", k, k2);
	sock_take(OLD, OLD->out_n);
	if (_i == 0) sim_send(OLD, HELD("1", "*0\r\n"));
	phase(RULES("drain"));
	if (_i == 1) sim_send(OLD, HELD("1", "*0\r\n"));
	asked(NEW, "SUNION %s %s", k, k2);
	sim_send(NEW, "*0\r\n");
	sim_expect(c, "*0\r\n");
	nothing_left();
}
END_TEST

START_TEST(several_keys_of_which_there_is_one)
{
	static const char *const verbs[] = { "DEL", "EVAL s 1" };
	struct sock *c = start(RULES("hold"));
	const char *keys[] = { k, k2 };
	for (int i = 0; i < 2; i++) {
		ask(c, "%s %s", verbs[i], keys[i]);
		sim_pass_ms(100);
		silent(c);
		phase(RULES("dual"));
		import(keys[i]);
		asked(NEW, "%s %s", verbs[i], keys[i]);
		sim_send(NEW, ":1\r\n");
		sim_expect(c, ":1\r\n");
		phase(RULES("hold"));
	}
	nothing_left();
}
END_TEST

START_TEST(reads_in_hold_are_answered_key_by_key)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "MGET %s %s", k, k2);
	sim_expect(OLD,
		   "*1\r\n$5\r\nMULTI\r\n*2\r\n$6\r\nEXISTS\r\n$%zu\r\n%s\r\n"
		   "*2\r\n$4\r\nMGET\r\n$%zu\r\n%s\r\n*1\r\n$4\r\nEXEC\r\n"
		   "*1\r\n$5\r\nMULTI\r\n*2\r\n$6\r\nEXISTS\r\n$%zu\r\n%s\r\n"
		   "*2\r\n$4\r\nMGET\r\n$%zu\r\n%s\r\n*1\r\n$4\r\nEXEC\r\n",
		   strlen(k), k, strlen(k), k, strlen(k2), k2, strlen(k2), k2);
	sim_send(OLD, HELD("1", "*1\r\n$1\r\nx\r\n") HELD("0", "*1\r\n$-1\r\n"));
	asked(NEW, "MGET %s", k2);
	sim_send(NEW, "*1\r\n$1\r\ny\r\n");
	sim_expect(c, "*2\r\n$1\r\nx\r\n$1\r\ny\r\n");
	nothing_left();
}
END_TEST

/* A script on two keys of which both move: both are imported first. */
START_TEST(a_script_runs_when_all_its_keys_are_there)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "EVAL s 2 %s %s", k, k2);
	import(k);
	silent(c);
	import(k2);
	asked(NEW, "EVAL s 2 %s %s", k, k2);
	sim_send(NEW, ":1\r\n");
	sim_expect(c, ":1\r\n");
	nothing_left();
}
END_TEST

START_TEST(keys_that_end_up_apart_are_refused)
{
	struct sock *c = start(RULES("dual"));
	const char *stays = NULL;
	for (uint32_t i = 0; !stays; i++) {
		char name[32];
		snprintf(name, sizeof(name), "stays%u", i);
		const struct route *entry = worker_entry(sim.w, 0);
		uint64_t rng = 1;
		if (!route_locate(entry, slice_of(name), &rng)->per_key) stays = strdup(name);
	}
	ask(c, "RENAME %s %s", k, stays);
	error_is(c, "-CROSSSLOT ");
	/* In HOLD both are still at one server: what only reads can be answered, if nothing has
	 * moved. */
	phase(RULES("hold"));
	ask(c, "SUNION %s %s", k, stays);
	sim_expect(OLD,
		   "*1\r\n$5\r\nMULTI\r\n*2\r\n$6\r\nEXISTS\r\n$%zu\r\n%s\r\n"
		   "*3\r\n$6\r\nSUNION\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n*1\r\n$4\r\nEXEC\r\n",
		   strlen(k), k, strlen(k), k, strlen(stays), stays);
	sim_send(OLD, HELD("1", "*1\r\n$1\r\nm\r\n"));
	sim_expect(c, "*1\r\n$1\r\nm\r\n");
	ask(c, "SUNION %s %s", k, stays);
	sock_take(OLD, OLD->out_n);
	sim_send(OLD, HELD("0", "*0\r\n"));
	waits_and_is_refused(c);
	silent(NEW);
	ask(c, "RENAME %s %s", k, stays);
	waits_and_is_refused(c);
	free((char *)stays);
	nothing_left();
}
END_TEST

START_TEST(reads_of_several_keys_in_hold_are_of_one_moment)
{
	struct sock *c = start(RULES("hold"));
	static const struct {
		const char *reply;
		char then; /* a: asks the target, e: error, v: value */
	} rows[] = { { HELD("2", "*0\r\n"), 'v' },
		     { HELD("1", "*0\r\n"), 'e' },
		     { HELD("0", "*0\r\n"), 'a' } };
	for (size_t i = 0; i < 3; i++) {
		ask(c, "SUNION %s %s", k, k2);
		sock_take(OLD, OLD->out_n);
		sim_send(OLD, "%s", rows[i].reply);
		if (rows[i].then == 'e') {
			waits_and_is_refused(c);
			continue;
		}
		if (rows[i].then == 'a') {
			asked(NEW, "SUNION %s %s", k, k2);
			sim_send(NEW, "*0\r\n");
		}
		sim_expect(c, "*0\r\n");
	}
	nothing_left();
}
END_TEST

/* The keys of a pipeline are imported side by side. The source has yet to answer. */
static void both_are_absent(const char *first, const char *second)
{
	asked(NEW, "HMGET twinring:moved:7 %s %s", first, second);
	sim_send(NEW, "*2\r\n$-1\r\n$-1\r\n");
	/* A source may refuse the batch. Each key then goes alone. */
	asked_batch(OLD, BATCH_DUMP, first, second);
	sim_send(OLD, "-ERR no\r\n");
	ck_assert_uint_gt(OLD->out_n, 0);
	sock_take(OLD, OLD->out_n);
}

/* What comes after a command of several keys waits for it, whichever of them it touches; and what
 * came before goes first. */
START_TEST(order_holds_over_all_keys)
{
	struct sock *c = start(RULES("dual"));
	sim_feed(c, "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n", strlen(k2), k2);
	sim_feed(c, "*3\r\n$6\r\nRENAME\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n", strlen(k), k, strlen(k2),
		 k2);
	sim_feed(c, "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", strlen(k2), k2);
	sim_settle();
	both_are_absent(k2, k);
	sim_send(OLD, "$-1\r\n");
	asked_record(NEW, k2);
	asked(NEW, "INCR %s", k2);
	sim_send(NEW, ":1\r\n");
	silent(NEW);
	sim_send(OLD, "$-1\r\n");
	asked_record(NEW, k);
	sim_expect(
	    NEW,
	    "*3\r\n$6\r\nRENAME\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n",
	    strlen(k), k, strlen(k2), k2, strlen(k2), k2);
	sim_send(NEW, "+OK\r\n$1\r\n5\r\n");
	sim_expect(c, ":1\r\n+OK\r\n$1\r\n5\r\n");
	nothing_left();
}
END_TEST

/* A parked write, a script behind it and a read behind that, when the next step comes. */
START_TEST(order_holds_when_routed_again)
{
	struct sock *c = start(RULES("hold"));
	sim_feed(c, "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$1\r\nx\r\n", strlen(k), k);
	sim_feed(c, "*3\r\n$6\r\nSUNION\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n", strlen(k), k, strlen(k2),
		 k2);
	sim_feed(c, "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", strlen(k2), k2);
	sim_settle();
	silent(OLD);
	phase(RULES("dual"));
	both_are_absent(k, k2);
	sim_send(OLD, "$-1\r\n");
	asked_record(NEW, k);
	asked(NEW, "SET %s x", k);
	sim_send(NEW, "+OK\r\n");
	phase(RULES("drain"));
	sim_send(OLD, "$-1\r\n");
	sim_expect(
	    NEW,
	    "*3\r\n$6\r\nSUNION\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n",
	    strlen(k), k, strlen(k2), k2, strlen(k2), k2);
	sim_send(NEW, "*0\r\n$-1\r\n");
	sim_expect(c, "+OK\r\n*0\r\n$-1\r\n");
	nothing_left();
}
END_TEST

/* The second key stays, or it moves and is known to have arrived. */
START_TEST(a_command_overtakes_no_import_of_another_key)
{
	struct sock *c = start(RULES("dual"));
	const char *other = _i ? k2 : sim_moving(0, 0, 0);
	if (_i) {
		ask(c, "INCR %s", k2);
		import(k2);
		asked(NEW, "INCR %s", k2);
		sim_send(NEW, ":1\r\n");
		sim_expect(c, ":1\r\n");
	}
	ask(c, "INCR %s", k);
	ask(c, "INCR %s", other);
	import(k);
	sim_expect(NEW, _i ? INCR INCR : INCR, strlen(k), k, strlen(other), other);
	if (!_i) asked(OLD, "INCR %s", other);
	sim_send(NEW, ":1\r\n");
	sim_send(_i ? NEW : OLD, ":2\r\n");
	sim_expect(c, ":1\r\n:2\r\n");
	nothing_left();
}
END_TEST

START_TEST(no_part_runs_before_the_keys_of_all_parts_are_there)
{
	struct sock *c = start(RULES("dual"));
	const char *stays = sim_moving(0, 0, 0);
	ask(c, "MSET %s y %s x", stays, k);
	import(k);
	asked(OLD, "MSET %s y", stays);
	asked(NEW, "MSET %s x", k);
	sim_send(NEW, "+OK\r\n");
	sim_send(OLD, "+OK\r\n");
	sim_expect(c, "+OK\r\n");
	nothing_left();
}
END_TEST

START_TEST(the_parts_for_one_server_run_as_one_command)
{
	struct sock *c = start(RULES("dual"));
	const char *stays = sim_moving(0, 0, 0);
	ask(c, "MSET %s x %s y", k, k2);
	both_are_absent(k, k2);
	sim_send(OLD, "$-1\r\n");
	asked_record(NEW, k);
	silent(NEW);
	sim_send(OLD, "$-1\r\n");
	asked_record(NEW, k2);
	asked(NEW, "MSET %s x %s y", k, k2);
	sim_send(NEW, "+OK\r\n");
	sim_expect(c, "+OK\r\n");
	if (_i) phase(RULES("drain"));
	ask(c, "MGET %s %s %s", k, stays, k2);
	asked(NEW, "MGET %s %s", k, k2);
	asked(OLD, "MGET %s", stays);
	sim_send(NEW, "*2\r\n$-1\r\n$1\r\ny\r\n");
	sim_send(OLD, "*1\r\n$1\r\ns\r\n");
	sim_expect(c, "*3\r\n$-1\r\n$1\r\ns\r\n$1\r\ny\r\n");
	ask(c, "DEL %s %s", k, k2);
	asked(NEW, "DEL %s %s", k, k2);
	sim_send(NEW, ":2\r\n");
	sim_expect(c, ":2\r\n");
	ask(c, "MGET %s %s", k, k2);
	asked(NEW, "MGET %s %s", k, k2);
	sim_send(NEW, "-LOADING no\r\n");
	error_is(c, "-LOADING ");
	ask(c, "MGET %s %s", k, k2);
	asked(NEW, "MGET %s %s", k, k2);
	sim_send(NEW, "*1\r\n$-1\r\n");
	error_is(c, "-UNAVAILABLE ");
	nothing_left();
}
END_TEST

START_TEST(a_command_for_all_servers_overtakes_no_import)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "INCR %s", k);
	ask(c, "SCRIPT EXISTS s");
	import(k);
	asked(NEW, "INCR %s", k);
	sim_send(NEW, ":1\r\n");
	asked(NEW, "SCRIPT EXISTS s");
	sim_send(NEW, "*1\r\n:0\r\n");
	sim_send(OLD, "*1\r\n:0\r\n");
	sim_expect(c, ":1\r\n*1\r\n:0\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_delete_gives_no_value_up_before_its_turn)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "INCR %s", k);
	asked_dump(k);
	ask(c, "DEL %s", k2);
	answer_record(k2, "$-1\r\n");
	asked_dump_alone(k2);
	sim_send(OLD, DUMP);
	asked_restore(NEW, k);
	sim_send(OLD, "-BIGKEY 2000 bytes\r\n");
	asked_write(NEW, k2, "");
	sim_send(NEW, ":1\r\n");
	asked_unlink(OLD, k);
	sim_send(NEW, "$0\r\n\r\n");
	silent(NEW);
	sim_send(OLD, ":1\r\n");
	sim_expect(NEW, INCR RECORD, strlen(k), k, strlen(k2), k2);
	sim_stop();
}
END_TEST

START_TEST(held_reads_wait_for_a_silent_source_only_once)
{
	struct sock *c = start(RULES("hold"));
	ask(c, "GET %s", k);
	ask(c, "GET %s", k2);
	sim_pass_ms(150);
	ck_assert_uint_eq(flows_live(&sim.w->core), 0);
	sim_stop();
}
END_TEST

/* --- fencing, and commands for all --------------------------------------------------------- */

START_TEST(a_fenced_proxy_touches_nothing_that_moves)
{
	static const char *const phases[] = { RULES("prepare"), RULES("hold"), RULES("dual"),
					      RULES("drain") };
	struct sock *c = start(RULES("prepare") ", \"lease_ms\": 60000");
	for (size_t i = 0; i < 4; i++) {
		char rules[300];
		snprintf(rules, sizeof(rules), "%s, \"lease_ms\": 60000", phases[i]);
		phase(rules);
		static const char *const verbs[] = { "GET", "INCR", "MGET" };
		for (size_t v = 0; v < 3; v++) {
			ask(c, "%s %s", verbs[v], k);
			error_is(c, "-TRYAGAIN ");
		}
		ask(c, "MGET %s %s", sim_key(0, 0), k);
		error_is(c, "-TRYAGAIN ");
		ask(c, "EVAL s 2 %s %s", k, k2);
		error_is(c, "-TRYAGAIN ");
	}
	silent(OLD);
	nothing_left();
}
END_TEST

/* An error may be told as a miss by the pool's wish; a key that is on its way is no miss. */
START_TEST(a_key_on_its_way_is_never_a_miss)
{
	sim_start("redis", 1, OPTIONS "    on_error: miss\n", "");
	sim_transition("redis", 1, 2, OPTIONS "    on_error: miss\n", RULES("dual"));
	k = sim_moving(0, 1, 0);
	k2 = sim_moving(0, 1, 1);
	struct sock *c = sim_client();
	ask(c, "GET %s", k);
	sim_send(NEW, "*1\r\n$-1\r\n$-1\r\n");
	sim_send(OLD, "*2\r\n$-1\r\n$-1\r\n");
	sim_send(NEW, "*1\r\n$-1\r\n");
	sim_send(OLD, "-EPOCH is not 7.3: no mark\r\n");
	error_is(c, "-TRYAGAIN ");
	sim.w->core.flows.reads_per_import = 1;
	ask(c, "EXISTS %s %s", k, k2);
	sim_send(NEW, "*2\r\n$-1\r\n$-1\r\n");
	sim_send(OLD, "-EPOCH is not 7.3: no mark\r\n");
	sim_send(OLD, "-EPOCH is not 7.3: no mark\r\n-EPOCH is not 7.3: no mark\r\n");
	error_is(c, "-TRYAGAIN ");
	ask(c, "MGET %s %s", k, k2);
	sim_send(NEW, "*2\r\n$-1\r\n$-1\r\n");
	sim_send(OLD, "*2\r\n$-1\r\n-ERR no\r\n");
	sim_send(OLD, "-EPOCH is not 7.3: no mark\r\n");
	sim_send(NEW, "*1\r\n$1\r\nx\r\n");
	error_is(c, "-TRYAGAIN ");
	nothing_left();
}
END_TEST

START_TEST(commands_for_all_go_to_both_rings)
{
	struct sock *c = start(RULES("dual"));
	ask(c, "DBSIZE");
	for (int i = 0; i < 8 && c->out_n == 0; i++) { /* a server may be scanned twice */
		struct sock *s = OLD && OLD->out_n > 0 ? OLD : NEW;
		const char *key = s == OLD ? k : k2;
		asked(s, "SCAN 0 MATCH * COUNT 1000");
		sim_send(s, "*2\r\n$1\r\n0\r\n*1\r\n$%zu\r\n%s\r\n", strlen(key), key);
	}
	sim_expect(c, ":2\r\n");
	sim_stop();
	sim_start("redis", 1, OPTIONS "    allow_flush: true\n", "");
	sim_transition("redis", 1, 2, OPTIONS "    allow_flush: true\n", RULES("dual"));
	c = sim_client();
	ask(c, "FLUSHALL");
	error_is(c, "-TRYAGAIN ");
	nothing_left();
}
END_TEST

/* --- the model's table --------------------------------------------------------------------- */

/* Two servers that hold one key or not, and write down what they are asked. */
struct world {
	bool has[2]; /* by server number */
	bool is_released;
	char done[200];
	int a; /* number of the server that is the table's a */
};

static void note(struct world *w, const char *what, int server)
{
	size_t n = strlen(w->done);
	snprintf(w->done + n, sizeof(w->done) - n, "%s%s %c", n ? "; " : "", what,
		 server == w->a ? 'a' : 'b');
}

static bool has_word(struct sock *s, const char *word)
{
	return memmem(s->out, s->out_n, word, strlen(word)) != NULL;
}

static void serve_read(struct world *w, int server, struct sock *s)
{
	bool held = has_word(s, "MULTI");
	bool has = w->has[server];
	note(w, "read", server);
	sock_take(s, s->out_n);
	if (held) sim_send(s, "%s", has ? HELD("1", "$1\r\nx\r\n") : HELD("0", "$-1\r\n"));
	else sim_send(s, "%s", has ? "$1\r\nx\r\n" : "$-1\r\n");
}

/* Answer one request, if there is one. */
static bool serve(struct world *w, int server)
{
	struct sock *s = sim_server((uint32_t)server);
	if (!s || s->out_n == 0) return false;
	if (has_word(s, "EVALSHA") || has_word(s, "$5\r\nHMGET\r\n")) {
		const char *record = w->is_released ? "*1\r\n$3\r\n7.3\r\n" : "*1\r\n$-1\r\n";
		const bool is_digest = has_word(s, "EVALSHA");
		if (!is_digest && w->is_released) note(w, "released", server);
		sock_take(s, s->out_n);
		sim_send(s, "%s", is_digest ? "-NOSCRIPT No matching script\r\n" : record);
		return true;
	}
	if (has_word(s, "$3\r\nGET\r\n") && !has_word(s, "EVAL")) {
		serve_read(w, server, s);
		return true;
	}
	const char *reply = "+OK\r\n", *what = "write";
	bool had = w->has[server];
	if (has_word(s, "'RESTORE'") && memcmp(s->out + s->out_n - 6, "$0\r\n\r\n", 6) == 0) {
		sock_take(s, s->out_n); /* the model's target need not remember such keys */
		sim_send(s, ":0\r\n");
		return true;
	}
	if (has_word(s, "'RESTORE'")) {
		what = "restore";
		w->has[server] = true;
		reply = ":1\r\n";
	} else if (has_word(s, "'DUMP'")) {
		what = "dump";
		reply = had ? DUMP : "$-1\r\n";
	} else if (has_word(s, "'UNLINK'")) {
		what = "unlink";
		w->has[server] = false;
		reply = ":1\r\n";
	} else if (has_word(s, "$3\r\nDEL\r\n")) {
		what = "delete";
		w->has[server] = false;
		reply = had ? ":1\r\n" : ":0\r\n";
	} else {
		w->has[server] = true;
	}
	note(w, what, server);
	sock_take(s, s->out_n);
	sim_send(s, "%s", reply);
	return true;
}

static const char *verdict(struct sock *c, const char *op)
{
	if (c->out_n > 9 && memcmp(c->out, "-TRYAGAIN", 9) == 0) return "refuse";
	if (strcmp(op, "read") != 0) return c->out_n && c->out[0] != '-' ? "ack" : "?";
	return has_word(c, "$-1\r\n") ? "miss" : has_word(c, "$1\r\nx\r\n") ? "value" : "?";
}

static void enter(const char *step)
{
	static const struct {
		const char *step, *rules;
	} steps[] = {
		{ "STABLE", NULL },
		{ "PREPARE", RULES("prepare") },
		{ "HOLD", RULES("hold") },
		{ "DUAL", RULES("dual") },
		{ "DRAIN", RULES("drain") },
		{ "HOLD-R", RULES("hold-r") },
		{ "DUAL-R", RULES("dual-r") },
		{ "DRAIN-R", RULES("drain-r") },
		{ "FENCED", RULES("dual") ", \"lease_ms\": 60000" },
	};
	if (strcmp(step, "STABLE'") == 0) {
		sim_swap("redis", 2, OPTIONS, "");
		return;
	}
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		if (strcmp(step, steps[i].step) != 0) continue;
		if (steps[i].rules) phase(steps[i].rules);
		else sim_swap("redis", 1, OPTIONS, "");
		return;
	}
	ck_abort_msg("the table has a step that is not known here: %s", step);
}

/* "a=absent b=value": does it hold for these contents? */
static bool applies(const char *when, bool a, bool b)
{
	return !(strstr(when, a ? "a=absent" : "a=value") ||
		 strstr(when, b ? "b=absent" : "b=value"));
}

/* One of "x -> y | z -> y". */
static bool one_of(const char *outcomes, const char *got)
{
	size_t n = strlen(got);
	for (const char *p = outcomes; *p;) {
		size_t len = strcspn(p, "|");
		size_t trimmed = len;
		while (trimmed && p[trimmed - 1] == ' ') trimmed--;
		if (trimmed == n && memcmp(p, got, n) == 0) return true;
		p += len;
		p += strspn(p, "| ");
	}
	return false;
}

static void play(const char *line, const char *step, const char *op, const char *outcomes, bool a,
		 bool b, bool is_released)
{
	char got[300];
	struct sock *c = start(RULES("prepare"));
	struct world w = { .a = strcmp(step, "HOLD") == 0 || strcmp(step, "DUAL") == 0 ||
				strcmp(step, "DRAIN") == 0 || strcmp(step, "STABLE'") == 0 };
	w.is_released = is_released;
	w.has[w.a] = a;
	w.has[!w.a] = b;
	enter(step);
	ask(c,
	    strcmp(op, "read") == 0	? "GET %s"
	    : strcmp(op, "delete") == 0 ? "DEL %s"
					: "SET %s x",
	    k);
	while (serve(&w, 0) || serve(&w, 1)) continue;
	if (c->out_n == 0) sim_pass_ms(300); /* it was parked */
	snprintf(got, sizeof(got), "%s -> %s", w.done[0] ? w.done : "nothing", verdict(c, op));
	ck_assert_msg(one_of(outcomes, got), "%s\n with a=%d b=%d did: %s", line, a, b, got);
	sock_take(c, c->out_n);
	nothing_left();
}

START_TEST(the_rules_are_the_models)
{
	char line[500], step[40], op[40];
	uint32_t played = 0;
	FILE *f = fopen("tests/model/table.txt", "r");
	ck_assert_msg(f != NULL, "run from the top of the tree");
	while (fgets(line, sizeof(line), f)) {
		line[strcspn(line, "\n")] = 0;
		if (sscanf(line, "redis %39s %39[^ :]", step, op) != 2) continue;
		if (strcmp(step, "move") == 0 || strcmp(op, "import") == 0)
			continue; /* the mover's */
		char *outcomes = strstr(line, ": ");
		char when[100] = "";
		char *open = strchr(line, '[');
		ck_assert_ptr_nonnull(outcomes);
		if (open && open < outcomes)
			snprintf(when, sizeof(when), "%.*s", (int)strcspn(open, "]"), open);
		for (int both = 0; both < 4; both++) {
			if (!applies(when, both & 1, both & 2)) continue;
			play(line, step, op, outcomes + 2, both & 1, both & 2, false);
			if (!(both & 2)) play(line, step, op, outcomes + 2, both & 1, false, true);
			played++;
		}
	}
	fclose(f);
	ck_assert_uint_gt(played, 60);
}
END_TEST

/* --- reads that move no key ---------------------------------------------------------------- */

#define NIL	"$-1\r\n"
#define MARK	"$3\r\n7.3\r\n"
#define RECORDS "HMGET twinring:moved:7"

static struct sock *start_runs(const char *rules)
{
	struct sock *c = start(rules);
	sim.w->core.flows.reads_per_import = 0;
	return c;
}

START_TEST(a_run_is_answered_by_the_server_that_has_each_key)
{
	struct sock *c = start_runs(RULES("dual"));
	ask_all(c, "GET %s;LLEN %s;GET %s", k, k2, k);
	asked_all(NEW, RECORDS " %s %s %s;GET %s;EXISTS %s;LLEN %s;GET %s", k, k2, k, k, k2, k2, k);
	sim_send(NEW, "*3\r\n" NIL "$1\r\n1\r\n" NIL NIL ":1\r\n:5\r\n" NIL);
	asked(OLD, "MGET twinring:epoch %s %s", k, k);
	silent(c);
	sim_send(OLD, "*3\r\n" MARK TEXT TEXT);
	sim_expect(c, TEXT ":5\r\n" TEXT);
	ask(c, "LLEN %s", k2);
	asked(NEW, "LLEN %s", k2);
	sim_send(NEW, ":5\r\n");
	sim_expect(c, ":5\r\n");
	nothing_left();
}
END_TEST

/* _i 0: a record without a key. 1: another mark. 2: a new connection. 3, 4: a kept copy. */
START_TEST(a_read_in_doubt_imports_its_key)
{
	struct sock *c = start_runs(RULES("dual"));
	if (_i == 2) {
		ask(c, "GET %s", sim_moving(0, 0, 0));
		sock_take(OLD, OLD->out_n);
		sim_send(OLD, NIL);
		sim_expect(c, NIL);
	}
	ask(c, "GET %s", k);
	asked_all(NEW, RECORDS " %s;GET %s", k, k);
	if (_i == 2) {
		OLD->eof = true;
		sim_settle();
	}
	sim_send(NEW, "*1\r\n%s" NIL, _i == 0 ? "$1\r\n1\r\n" : NIL);
	if (_i > 0) {
		asked(OLD, "MGET twinring:epoch %s", k);
		sim_send(OLD, "*2\r\n%s%s", _i == 1 ? "$3\r\n7.4\r\n" : MARK, _i < 3 ? TEXT : NIL);
	}
	if (_i >= 3) {
		asked_all(NEW, RECORDS " %s;GET %s", k, k);
		asked_all(OLD, "EXISTS %s twinring:kept:7.3:%s;SMEMBERS twinring:kept:7", k, k);
		sim_send(OLD, "%s", _i == 3 ? ":1\r\n*1\r\n" MARK : ":0\r\n*1\r\n$3\r\n7.1\r\n");
		sim_send(NEW, "*1\r\n" NIL NIL);
	}
	silent(c);
	import(k);
	asked(NEW, "GET %s", k);
	sim_send(NEW, "$1\r\ny\r\n");
	sim_expect(c, "$1\r\ny\r\n");
	nothing_left();
}
END_TEST

/* _i: the first key has reached the owner meanwhile, so the second one is read again, too. */
START_TEST(an_absent_key_takes_three_trips)
{
	struct sock *c = start_runs(RULES("dual"));
	ask_all(c, "GET %s;GET %s", k, k2);
	sock_take(NEW, NEW->out_n);
	sim_send(NEW, "*2\r\n" NIL NIL NIL NIL);
	sock_take(OLD, OLD->out_n);
	sim_send(OLD, "*3\r\n" MARK NIL TEXT);
	asked_all(NEW, RECORDS " %s;GET %s", k, k);
	sock_take(OLD, OLD->out_n);
	sim_send(NEW, "*1\r\n%s", _i ? MARK TEXT : NIL NIL);
	sim_send(OLD, ":0\r\n*1\r\n" MARK);
	if (_i) {
		silent(c);
		asked_all(NEW, RECORDS " %s %s;GET %s;GET %s", k, k2, k, k2);
		sim_send(NEW, "*2\r\n" MARK MARK TEXT NIL);
	}
	sim_expect(c, "%s", _i ? TEXT NIL : NIL TEXT);
	nothing_left();
}
END_TEST

START_TEST(an_mget_is_one_command_at_each_server_also_when_a_part_imports)
{
	struct sock *c = start_runs(RULES("dual"));
	const char *stays = sim_moving(0, 0, 0);
	ask(c, "MGET %s %s %s", stays, k, k2);
	asked_all(NEW, RECORDS " %s %s;MGET %s %s", k, k2, k, k2);
	asked(OLD, "MGET %s", stays);
	sim_send(OLD, "*1\r\n" NIL);
	sim_send(NEW, "*2\r\n" NIL "$1\r\n1\r\n*2\r\n" NIL NIL);
	/* The group is in doubt, so its keys are read again one by one. */
	asked_all(NEW, RECORDS " %s %s;MGET %s %s", k, k2, k, k2);
	asked(OLD, "MGET %s", stays);
	sim_send(OLD, "*1\r\n" NIL);
	sim_send(NEW, "*2\r\n" NIL "$1\r\n1\r\n*2\r\n" NIL NIL);
	asked(OLD, "MGET twinring:epoch %s", k);
	sim_send(OLD, "*2\r\n" MARK TEXT);
	import(k2);
	asked_all(NEW, RECORDS " %s;MGET %s %s", k, k, k2);
	asked(OLD, "MGET %s", stays);
	sim_send(OLD, "*1\r\n$1\r\ns\r\n");
	sim_send(NEW, "*1\r\n" MARK "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
	sim_expect(c, "*3\r\n$1\r\ns\r\n$1\r\na\r\n$1\r\nb\r\n");
	nothing_left();
}
END_TEST

#define A "$1\r\na\r\n"
#define B "$1\r\nb\r\n"

/* Four keys: at the owner, at the source, deleted, and absent. _i: the last one arrives meanwhile.
 */
START_TEST(each_key_of_a_group_is_answered_by_the_server_that_has_it)
{
	struct sock *c = start_runs(RULES("dual"));
	const char *deleted = sim_moving(0, 1, 2), *absent = sim_moving(0, 1, 3);
	ask(c, "MGET %s %s %s %s", k, k2, deleted, absent);
	asked_all(NEW, RECORDS " %s %s %s %s;MGET %s %s %s %s", k, k2, deleted, absent, k, k2,
		  deleted, absent);
	sim_send(NEW, "*4\r\n" MARK NIL MARK NIL "*4\r\n" A NIL NIL NIL);
	asked(OLD, "MGET twinring:epoch %s %s", k2, absent);
	sim_send(OLD, "*3\r\n" MARK B NIL);
	asked_all(NEW, RECORDS " %s;MGET %s %s %s %s", absent, k, k2, deleted, absent);
	asked_all(OLD, "EXISTS %s twinring:kept:7.3:%s;SMEMBERS twinring:kept:7", absent, absent);
	sim_send(OLD, ":0\r\n*1\r\n" MARK);
	sim_send(NEW, "*1\r\n%s*4\r\n" TEXT TEXT TEXT "%s", _i ? MARK : NIL, _i ? TEXT : NIL);
	if (_i) {
		silent(c);
		sock_take(NEW, NEW->out_n);
		sim_send(NEW, "*4\r\n" MARK MARK MARK MARK "*4\r\n" TEXT TEXT TEXT TEXT);
	}
	sim_expect(c, "*4\r\n%s", _i ? TEXT TEXT TEXT TEXT : A B NIL NIL);

	ask(c, "MGET %s %s %s %s", k, k2, deleted, absent);
	if (_i) asked(NEW, "MGET %s %s %s %s", k, k2, deleted, absent);
	else asked_all(NEW, RECORDS " %s;MGET %s %s %s %s", k2, k, k2, deleted, absent);
	sim_send(NEW, "%s*4\r\n" A B NIL NIL, _i ? "" : "*1\r\n" MARK);
	sim_expect(c, "*4\r\n" A B NIL NIL);
	nothing_left();
}
END_TEST

/* _i 0: the source has another mark. 1: its reply is too short. */
START_TEST(a_group_in_doubt_goes_key_by_key_and_keeps_its_place)
{
	struct sock *c = start_runs(RULES("dual"));
	const char *stays = sim_moving(0, 0, 0);
	ask_all(c, "MGET %s %s;INCR %s", k, k2, stays);
	sock_take(NEW, NEW->out_n);
	sim_send(NEW, "*2\r\n" NIL NIL "*2\r\n" NIL NIL);
	asked(OLD, "MGET twinring:epoch %s %s", k, k2);
	sim_send(OLD, "%s", _i ? "*2\r\n" MARK TEXT : "*3\r\n$3\r\n7.4\r\n" TEXT TEXT);
	silent(OLD);
	asked_all(NEW, RECORDS " %s %s;MGET %s %s", k, k2, k, k2);
	sim_send(NEW, "*2\r\n" MARK MARK "*2\r\n" A B);
	asked(OLD, "INCR %s", stays);
	sim_send(OLD, ":1\r\n");
	sim_expect(c, "*2\r\n" A B ":1\r\n");
	nothing_left();
}
END_TEST

/* _i 1: with on_error: miss. A group is one request, so its key at the owner fails with it, once.
 */
START_TEST(a_source_that_stalls_fails_a_group_but_not_its_moved_keys_again)
{
	const char *options = _i ? OPTIONS "    on_error: miss\n" : OPTIONS;
	sim_start("redis", 1, options, "");
	sim_transition("redis", 1, 2, options, RULES("dual"));
	k = sim_moving(0, 1, 0);
	k2 = sim_moving(0, 1, 1);
	struct sock *c = sim_client();
	ask(c, "MGET %s %s", k, k2);
	sock_take(NEW, NEW->out_n);
	sim_send(NEW, "*2\r\n" MARK NIL "*2\r\n" A NIL);
	asked(OLD, "MGET twinring:epoch %s", k2);
	sim_pass_ms(99);
	silent(c);
	sim_pass_ms(2);
	if (_i) sim_expect(c, "*2\r\n" NIL NIL);
	else error_is(c, "-UNAVAILABLE ");

	ask(c, "GET %s", k);
	asked(NEW, "GET %s", k);
	sim_send(NEW, A);
	sim_expect(c, A);
	sim_send(OLD, "*2\r\n" MARK B); /* too late */
	silent(c);
	nothing_left();
}
END_TEST

START_TEST(a_write_waits_for_the_reads_before_it)
{
	struct sock *c = start_runs(RULES("dual"));
	const char *stays = sim_moving(0, 0, 0);
	ask_all(c, "GET %s;INCR %s", k, stays);
	sock_take(NEW, NEW->out_n);
	silent(OLD);
	sim_send(NEW, "*1\r\n" NIL NIL);
	asked(OLD, "MGET twinring:epoch %s", k);
	sim_send(OLD, "*2\r\n" MARK TEXT);
	asked(OLD, "INCR %s", stays);
	sim_send(OLD, ":1\r\n");
	sim_expect(c, TEXT ":1\r\n");
	nothing_left();
}
END_TEST

#define ONE "$1\r\n1\r\n"
#define OWN "$3\r\nown\r\n"

/* What both servers say of a key on its way back. `answer`: NULL if the read imports. */
static const struct {
	const char *given, *mark, *at_source, *record, *at_owner, *answer;
} reads_back[] = {
	{ NIL, MARK, NIL, NIL, OWN, OWN },		  /* it has never left */
	{ ONE, MARK, TEXT, NIL, NIL, TEXT },		  /* it is not back yet */
	{ NIL, MARK, TEXT, NIL, NIL, TEXT },		  /* it is new */
	{ ONE, MARK, NIL, MARK, OWN, OWN },		  /* it is back */
	{ ONE, MARK, TEXT, MARK, NIL, NIL },		  /* ... and has been deleted since */
	{ ONE, MARK, TEXT, ONE, NIL, NULL },		  /* ... but is not released */
	{ ONE, MARK, NIL, NIL, OWN, NULL },		  /* a snapshot has a deleted key */
	{ ONE, MARK, TEXT, NIL, OWN, NULL },		  /* ... or an old value */
	{ NIL, MARK, NIL, NIL, NIL, NULL },		  /* there may be a kept copy */
	{ NIL, "$3\r\n7.4\r\n", TEXT, NULL, NULL, NULL }, /* another mark */
};

START_TEST(a_read_on_the_way_back_asks_the_source_first)
{
	struct sock *c = start_runs(RULES("dual-r"));
	im.back = true;
	ask(c, "GET %s", k);
	asked_all(NEW, RECORDS " %s;MGET twinring:epoch %s", k, k);
	silent(OLD);
	sim_send(NEW, "*1\r\n%s*2\r\n%s%s", reads_back[_i].given, reads_back[_i].mark,
		 reads_back[_i].at_source);
	if (reads_back[_i].record) {
		asked_all(OLD, RECORDS "-r %s;GET %s", k, k);
		sim_send(OLD, "*1\r\n%s%s", reads_back[_i].record, reads_back[_i].at_owner);
	}
	if (!reads_back[_i].answer) {
		silent(c);
		answer_record(k, MARK);
		asked(OLD, "GET %s", k);
		sim_send(OLD, ONE);
	}
	sim_expect(c, "%s", reads_back[_i].answer ? reads_back[_i].answer : ONE);
	nothing_left();
}
END_TEST

START_TEST(a_key_that_is_back_is_read_although_its_source_fails)
{
	struct sock *c = start_runs(RULES("dual-r"));
	ask_all(c, "GET %s;GET %s", k, k2);
	sock_take(NEW, NEW->out_n);
	NEW->eof = true;
	sim_settle();
	asked_all(OLD, RECORDS "-r %s %s;GET %s;GET %s", k, k2, k, k2);
	sim_send(OLD, "*2\r\n" MARK NIL OWN OWN);
	ck_assert(c->out_n > strlen(OWN) && memcmp(c->out, OWN "-", strlen(OWN) + 1) == 0);
	sock_take(c, c->out_n);
	nothing_left();
}
END_TEST

START_TEST(one_read_in_256_imports_its_key)
{
	struct sock *c = start_runs(RULES("dual"));
	for (int i = 0; i < 255; i++) {
		ask(c, "GET %s", k);
		asked_all(NEW, RECORDS " %s;GET %s", k, k);
		sim_send(NEW, "*1\r\n" NIL NIL);
		sock_take(OLD, OLD->out_n);
		sim_send(OLD, "*2\r\n" MARK TEXT);
		sim_expect(c, TEXT);
	}
	ask(c, "GET %s", k);
	import(k);
	asked(NEW, "GET %s", k);
	sim_send(NEW, TEXT);
	sim_expect(c, TEXT);
	nothing_left();
}
END_TEST

START_TEST(reads_in_hold_go_together)
{
	struct sock *c = start_runs(RULES("hold"));
	ask_all(c, "GET %s;GET %s;GET %s", k, k2, k);
	asked_all(OLD, "GET %s;EXISTS %s;GET %s;EXISTS %s;GET %s;EXISTS %s", k, k, k2, k2, k, k);
	sim_send(OLD, TEXT ":1\r\n" NIL ":0\r\n" TEXT ":1\r\n");
	asked(NEW, "GET %s", k2);
	asked_held(OLD, k, "GET");
	sim_send(NEW, NIL);
	sim_send(OLD, HELD("1", TEXT));
	sim_expect(c, TEXT NIL TEXT);
	nothing_left();
}
END_TEST

/* _i: the owner refuses the second key, which then goes alone. */
START_TEST(the_keys_of_one_turn_share_their_scripts)
{
	struct sock *c = start_runs(RULES("dual"));
	ask(c, "MSET %s x %s y", k, k2);
	asked(NEW, RECORDS " %s %s", k, k2);
	sim_send(NEW, "*2\r\n" NIL NIL);
	asked_batch(OLD, BATCH_DUMP, k, k2);
	sim_send(OLD, "*2\r\n" TEXT DUMP);
	ck_assert(memmem(NEW->out, NEW->out_n, TEXT, strlen(TEXT)) &&
		  memmem(NEW->out, NEW->out_n, "\r\nDUMP\r\n", 8));
	sock_take(NEW, NEW->out_n);
	sim_send(NEW, "*2\r\n:1\r\n%s", _i ? "-ERR no\r\n" : ":1\r\n");
	if (_i) {
		sock_take(OLD, OLD->out_n);
		sim_send(OLD, "*1\r\n:1\r\n" DUMP);
		asked_restore(NEW, k2);
		sim_send(NEW, ":1\r\n");
		asked_unlink(OLD, k2);
	} else {
		asked_batch(OLD, BATCH_UNLINK, k, k2);
	}
	silent(NEW);
	sim_send(OLD, "%s", _i ? ":1\r\n" : "*2\r\n:1\r\n:1\r\n");
	asked(NEW, "MSET %s x %s y", k, k2);
	sim_send(NEW, "+OK\r\n");
	sim_expect(c, "+OK\r\n");
	nothing_left();
}
END_TEST

/* The source has answered with a short string, and the key has moved. */
static struct sock *start_after_a_string(void)
{
	struct sock *c = start_runs(RULES("dual"));
	const char *first = sim_moving(0, 1, 2);
	ask(c, "INCR %s", first);
	asked_dump(first);
	sim_send_bytes(OLD, "*3\r\n$2\r\n\0x\r\n:-1\r\n:0\r\n", 21);
	sock_take(NEW, NEW->out_n);
	sim_send(NEW, ":1\r\n");
	asked_unlink(OLD, first);
	sim_send(OLD, ":1\r\n");
	asked(NEW, "INCR %s", first);
	sim_send(NEW, ":1\r\n");
	sim_expect(c, ":1\r\n");
	return c;
}

static void asked_text(const char *key)
{
	answer_record(key, NIL);
	asked_all(OLD, "GETRANGE %s 0 1000;PTTL %s;BLESS GET %s;GET twinring:epoch", key, key, key);
}

#define UNBLESSED "*0\r\n"
#define NO_BLESS  "-ERR unknown command 'BLESS'\r\n"

/* _i: the source has BLESS. */
START_TEST(after_a_short_string_the_source_is_read_without_a_script)
{
	struct sock *c = start_after_a_string();
	const struct redis_dump text = { SLICE("41\r\n"), .left_ms = -1, .is_plain = true };
	struct scratch want = { 0 };
	ask(c, "INCR %s", k);
	asked_text(k);
	sim_send(OLD, "$2\r\n41\r\n:-1\r\n%s" MARK, _i ? UNBLESSED : NO_BLESS);
	redis_batch_put_head(&want, BATCH_RESTORE, &im, 1000, 1);
	resp_put_bulk(&want, slice_of(k));
	redis_batch_put_value(&want, &text, 0);
	asked_script(NEW, &want);
	scratch_fini(&want);
	sim_send(NEW, "*1\r\n:1\r\n");
	asked_batch(OLD, BATCH_UNLINK, k, NULL);
	silent(NEW);
	sim_send(OLD, "*1\r\n:1\r\n");
	asked(NEW, "INCR %s", k);
	sim_send(NEW, ":42\r\n");
	sim_expect(c, ":42\r\n");
	nothing_left();
}
END_TEST

static const char *const no_texts[] = {
	"$0\r\n\r\n:-2\r\n" UNBLESSED MARK,	     /* the key is absent */
	"$0\r\n\r\n:-1\r\n" UNBLESSED MARK,	     /* it is an empty string */
	TEXT ":-2\r\n" UNBLESSED MARK,		     /* it has gone between the two commands */
	"-WRONGTYPE no\r\n:-1\r\n" UNBLESSED MARK,   /* it is a hash */
	TEXT "-NOPERM no\r\n" UNBLESSED MARK,	     /* its lifetime is not known */
	TEXT ":-1\r\n*1\r\n$8\r\nNO-EVICT\r\n" MARK, /* it has a flag of BLESS */
	TEXT ":-1\r\n" UNBLESSED "$3\r\n7.4\r\n",    /* another mark */
	TEXT ":-1\r\n" UNBLESSED NIL,		     /* none */
	NULL,					     /* it is longer than move_max_bytes */
};

START_TEST(any_other_key_needs_the_script_and_so_does_the_next)
{
	struct sock *c = start_after_a_string();
	for (int i = 0; i < 2; i++) {
		const char *key = i ? k2 : k;
		ask(c, "INCR %s", key);
		if (i == 0) asked_text(key);
		else answer_record(key, NIL);
		if (i == 0 && no_texts[_i]) sim_send(OLD, "%s", no_texts[_i]);
		else if (i == 0) sim_send(OLD, "$1001\r\n%01001d\r\n:-1\r\n" UNBLESSED MARK, 0);
		silent(NEW);
		asked_dump_alone(key);
		sim_send(OLD, DUMP);
		asked_restore(NEW, key);
		sim_send(NEW, ":1\r\n");
		asked_unlink(OLD, key);
		sim_send(OLD, ":1\r\n");
		asked(NEW, "INCR %s", key);
		sim_send(NEW, ":1\r\n");
		sim_expect(c, ":1\r\n");
	}
	nothing_left();
}
END_TEST

/* --- anything, in any order ---------------------------------------------------------------- */

static struct {
	uint64_t state;
	struct parser parser;
	struct sock *clients[3];
	uint32_t asked[3], answered[3];
	uint32_t good, held, dumps, unions; /* that anything of it happened */
} chaos;

static uint32_t roll(uint32_t n)
{
	chaos.state = chaos.state * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)(chaos.state >> 33) % n;
}

/* What a server says to one command; "" is silence, for ever. */
static const char *chaos_reply(const struct command *cmd, bool *multi)
{
	struct slice verb = cmd->argv[0], first = cmd->argc > 1 ? cmd->argv[1] : verb;
	if (roll(400) == 0) return "";
	chaos.held += resp_is(verb, "multi") || resp_is(verb, "exists");
	chaos.dumps += resp_is(verb, "eval");
	chaos.unions += resp_is(verb, "sunion");
	if (resp_is(verb, "ping")) return "+PONG\r\n";
	if (resp_is(verb, "multi")) {
		*multi = true;
		return "+OK\r\n";
	}
	if (resp_is(verb, "exec")) {
		*multi = false;
		return roll(2) ? "*2\r\n:0\r\n*0\r\n" : "*2\r\n:1\r\n-ERR any\r\n";
	}
	if (*multi) return "+QUEUED\r\n";
	if (resp_is(verb, "evalsha")) return "-NOSCRIPT No matching script\r\n";
	if (resp_is(verb, "hmget") && cmd->argc == 3 && roll(2)) return "*1\r\n" NIL;
	if (resp_is(verb, "hmget")) return cmd->argc == 3 ? "*1\r\n$1\r\n1\r\n" : "-ERR any\r\n";
	if (resp_is(verb, "exists")) return roll(2) ? ":0\r\n" : ":1\r\n";
	if (roll(50) == 0) return "-EPOCH is not 7.3\r\n";
	if (resp_is(verb, "eval") && memmem(first.p, first.n, "CANNOT", 6))
		return roll(3) ? "$1\r\n7\r\n" : roll(2) ? ":1\r\n" : "-CANNOT hold it\r\n";
	if (resp_is(verb, "eval") && memmem(first.p, first.n, "GETRANGE", 8))
		return roll(5) ? "*7\r\n" PIECE : "$-1\r\n";
	if (resp_is(verb, "eval") && memmem(first.p, first.n, "BIGKEY", 6))
		return roll(3) ? "$-1\r\n" : roll(5) ? DUMP : "-BIGKEY 2000 bytes\r\n";
	if (resp_is(verb, "eval") || resp_is(verb, "incr") || resp_is(verb, "del")) return ":1\r\n";
	if (resp_is(verb, "sunion")) return "*0\r\n";
	if (resp_is(verb, "mget")) return "*1\r\n$-1\r\n";
	return resp_is(verb, "get") ? "$-1\r\n" : "+OK\r\n";
}

static void chaos_serve(struct sock *s)
{
	static const struct codec_limits limits = { .value_max_bytes = 1000000,
						    .request_max_bytes = 1000000,
						    .args_max = 1000 };
	struct scratch replies = { 0 };
	size_t at = 0;
	bool multi = false, silent_now = false;
	if (!s || s->closed) return;
	while (at < s->out_n) {
		struct parse_resume resume = { 0 };
		struct command cmd;
		size_t skip;
		if (codec_resp.parse_request(&chaos.parser, &limits, s->out + at, s->out_n - at,
					     &resume, &cmd, &skip) != PARSE_OK)
			break;
		const char *reply = chaos_reply(&cmd, &multi);
		silent_now |= *reply == 0;
		if (!silent_now) scratch_put(&replies, reply, strlen(reply));
		at += cmd.consumed;
	}
	sock_take(s, at);
	if (replies.n) sim_send_bytes(s, replies.p, replies.n);
	if (silent_now && !s->closed) s->eof = true;
	scratch_fini(&replies);
}

static void chaos_ask(struct sock *c, uint32_t n)
{
	static const char *const one[] = { "GET", "INCR", "DEL", "MGET" };
	static const char *const two[] = { "SUNION", "RENAME", "MGET" };
	char line[200];
	const char *x = sim_moving(0, 1, roll(3)), *y = sim_moving(0, 1, roll(3));
	for (uint32_t i = 0; i < n; i++) {
		if (roll(4)) snprintf(line, sizeof(line), "%s %s", one[roll(4)], x);
		else snprintf(line, sizeof(line), "%s %s %s", two[roll(3)], x, y);
		struct scratch out = { 0 };
		uint32_t words = 1;
		for (const char *p = line; *p; p++) words += *p == ' ';
		resp_put_head(&out, '*', words);
		for (char *save, *w = strtok_r(line, " ", &save); w; w = strtok_r(NULL, " ", &save))
			resp_put_bulk(&out, slice_of(w));
		sim_feed(c, "%.*s", (int)out.n, out.p);
		scratch_fini(&out);
	}
}

/* Whole replies in what a client got. */
static uint32_t chaos_replies(struct sock *c)
{
	uint32_t n = 0;
	size_t at = 0;
	while (at < c->out_n) {
		struct slice v = resp_value(c->out + at, c->out_n - at);
		if (v.n == 0) break;
		chaos.good += v.p[0] != '-';
		at += v.n;
		n++;
	}
	sock_take(c, at);
	return n;
}

/* Each time in an epoch of its own. */
static void chaos_phase(uint32_t epoch)
{
	static const char *const phases[] = { "prepare", "hold",   "dual",   "drain",
					      "hold-r",	 "dual-r", "drain-r" };
	char rules[200];
	snprintf(rules, sizeof(rules),
		 "\"phase\": \"%s\", \"mode\": \"storage\", \"mark\": \"%u.1\", "
		 "\"hold_park_ms\": 250, \"move_max_bytes\": 1000",
		 phases[roll(7)], epoch);
	phase(rules);
}

static void chaos_round(uint32_t round)
{
	uint32_t i = roll(3);
	switch (roll(6)) {
	case 0:
	case 1:
	case 2: {
		uint32_t n = 1 + roll(6);
		chaos_ask(chaos.clients[i], n);
		chaos.asked[i] += n;
		break;
	}
	case 3: chaos_phase(round); break;
	case 4: sim_pass_ms(1 + roll(40)); break;
	case 5: {
		struct sock *s = sim_server(roll(2));
		if (s && roll(10) == 0) s->eof = true;
		break;
	}
	}
	if (round % 2) sim_settle();
	if (roll(3)) chaos_serve(OLD);
	if (roll(3)) chaos_serve(NEW);
	for (i = 0; i < 3; i++) chaos.answered[i] += chaos_replies(chaos.clients[i]);
}

/* Whatever happens: one answer for each request, none is forgotten, and nothing is left. */
START_TEST(every_request_is_answered_once)
{
	const char *seed = getenv("SIM_SEED");
	memset(&chaos, 0, sizeof(chaos));
	chaos.state = seed ? strtoull(seed, NULL, 0) : (uint64_t)_i * 7919 + 1;
	chaos.clients[0] = start(RULES("prepare"));
	sim.w->core.flows.reads_per_import = 1 + (uint32_t)_i % 4;
	chaos.clients[1] = sim_client();
	chaos.clients[2] = sim_client();
	for (uint32_t round = 0; round < 1600; round++) chaos_round(round);
	phase(RULES("drain"));
	for (int i = 0; i < 60; i++) {
		chaos_serve(OLD);
		chaos_serve(NEW);
		sim_pass_ms(20);
	}
	for (int i = 0; i < 3; i++) {
		chaos.answered[i] += chaos_replies(chaos.clients[i]);
		ck_assert_msg(chaos.asked[i] == chaos.answered[i], "client %d: %u of %u, seed %d",
			      i, chaos.answered[i], chaos.asked[i], _i);
	}
	ck_assert_uint_gt(chaos.good, (chaos.asked[0] + chaos.asked[1] + chaos.asked[2]) / 2);
	ck_assert(chaos.held > 50 && chaos.dumps > 100 && chaos.unions > 100);
	ck_assert_uint_eq(flows_live(&sim.w->core), 0);
	parser_fini(&chaos.parser);
	sim_stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("dual_redis");
	tcase_add_test(t, a_read_in_hold_is_the_sources);
	tcase_add_test(t, what_the_source_has_not_is_read_at_the_target);
	tcase_add_test(t, a_held_read_that_is_refused);
	tcase_add_test(t, a_write_in_hold_waits_and_is_refused);
	tcase_add_test(t, a_write_that_hold_did_not_outlast);
	tcase_add_loop_test(t, a_command_waits_until_the_source_has_let_go, 0, 2);
	tcase_add_test(t, what_has_moved_is_not_moved_again);
	tcase_add_loop_test(t, a_released_key_needs_neither_the_source_nor_a_script, 0, 2);
	tcase_add_loop_test(t, clients_share_a_question_and_get_their_own_answers, 0, 2);
	tcase_add_loop_test(t, a_record_alone_spares_no_step, 0, 3);
	tcase_add_loop_test(t, a_recorded_key_that_the_source_lacks_is_released, 0, 3);
	tcase_add_loop_test(t, a_script_that_the_server_lacks_goes_with_its_text, 0, 2);
	tcase_add_test(t, a_key_that_the_source_has_not_is_recorded_before_a_write);
	tcase_add_test(t, a_write_that_waits_for_a_reads_import_is_recorded);
	tcase_add_loop_test(t, a_step_that_fails_is_the_commands_failure, 0,
			    sizeof(failures) / sizeof(failures[0]));
	tcase_add_test(t, large_keys_are_read_where_they_are);
	tcase_add_test(t, a_write_copies_a_large_key_in_pieces);
	tcase_add_test(t, the_time_in_hold_does_not_count_for_a_large_key);
	tcase_add_loop_test(t, a_copy_without_end_holds_up_neither_its_client_nor_the_transition, 0,
			    2);
	tcase_add_loop_test(t, a_dump_from_before_a_checkpoint_is_not_sent_again, 0, 2);
	tcase_add_test(t, keys_that_a_cache_cannot_hold_are_dropped_by_writes);
	tcase_add_test(t, each_read_counts_for_the_server_that_it_needed);
	tcase_add_test(t, our_own_keys_are_refused);
	tcase_add_test(t, one_import_for_all_who_wait);
	tcase_add_loop_test(t, a_command_waits_for_the_step_with_the_servers_mark, 0, 2);
	tcase_add_test(t, a_failed_import_is_told_to_all_who_wait);
	tcase_add_test(t, a_pipeline_asks_the_source_once);
	tcase_add_test(t, a_client_that_leaves_ends_no_import);
	tcase_add_test(t, a_lost_source_counts_as_empty);
	tcase_add_test(t, on_the_way_back_a_lost_server_may_have_left_a_copy);
	tcase_add_test(t, no_part_of_a_write_runs_in_hold);
	tcase_add_test(t, a_split_write_waits_for_hold_to_end);
	tcase_add_test(t, a_split_write_overtakes_no_parked_write);
	tcase_add_test(t, the_waits_of_a_pipeline_do_not_add_up);
	tcase_add_test(t, a_request_whose_parts_wait_keeps_no_old_snapshot);
	tcase_add_loop_test(t, a_read_that_hold_cannot_answer_waits, 0, 2);
	tcase_add_test(t, several_keys_of_which_there_is_one);
	tcase_add_test(t, reads_in_hold_are_answered_key_by_key);
	tcase_add_test(t, a_script_runs_when_all_its_keys_are_there);
	tcase_add_test(t, keys_that_end_up_apart_are_refused);
	tcase_add_test(t, reads_of_several_keys_in_hold_are_of_one_moment);
	tcase_add_test(t, order_holds_over_all_keys);
	tcase_add_test(t, order_holds_when_routed_again);
	tcase_add_loop_test(t, a_command_overtakes_no_import_of_another_key, 0, 2);
	tcase_add_test(t, no_part_runs_before_the_keys_of_all_parts_are_there);
	tcase_add_loop_test(t, the_parts_for_one_server_run_as_one_command, 0, 2);
	tcase_add_test(t, a_command_for_all_servers_overtakes_no_import);
	tcase_add_test(t, a_delete_gives_no_value_up_before_its_turn);
	tcase_add_test(t, held_reads_wait_for_a_silent_source_only_once);
	tcase_add_loop_test(t, a_stall_fails_a_command_only_after_the_timeout_or_the_lease, 0, 3);
	tcase_add_test(t, a_fenced_proxy_touches_nothing_that_moves);
	tcase_add_test(t, a_key_on_its_way_is_never_a_miss);
	tcase_add_test(t, commands_for_all_go_to_both_rings);
	tcase_add_test(t, a_run_is_answered_by_the_server_that_has_each_key);
	tcase_add_loop_test(t, a_read_in_doubt_imports_its_key, 0, 5);
	tcase_add_loop_test(t, an_absent_key_takes_three_trips, 0, 2);
	tcase_add_test(t, an_mget_is_one_command_at_each_server_also_when_a_part_imports);
	tcase_add_loop_test(t, each_key_of_a_group_is_answered_by_the_server_that_has_it, 0, 2);
	tcase_add_loop_test(t, a_group_in_doubt_goes_key_by_key_and_keeps_its_place, 0, 2);
	tcase_add_loop_test(t, a_source_that_stalls_fails_a_group_but_not_its_moved_keys_again, 0,
			    2);
	tcase_add_test(t, a_write_waits_for_the_reads_before_it);
	tcase_add_loop_test(t, a_read_on_the_way_back_asks_the_source_first, 0,
			    sizeof(reads_back) / sizeof(reads_back[0]));
	tcase_add_test(t, a_key_that_is_back_is_read_although_its_source_fails);
	tcase_add_test(t, one_read_in_256_imports_its_key);
	tcase_add_test(t, reads_in_hold_go_together);
	tcase_add_loop_test(t, the_keys_of_one_turn_share_their_scripts, 0, 2);
	tcase_add_loop_test(t, after_a_short_string_the_source_is_read_without_a_script, 0, 2);
	tcase_add_loop_test(t, any_other_key_needs_the_script_and_so_does_the_next, 0,
			    sizeof(no_texts) / sizeof(no_texts[0]));
	tcase_add_test(t, the_rules_are_the_models);
	tcase_add_loop_test(t, every_request_is_answered_once, 0, 20);
	return sim_run("dual_redis", t);
}

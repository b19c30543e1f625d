/* The import scripts on two real redis-servers: what moves and how, what is refused, what a command
 * that comes late can still do. */
#include <check.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/proto/redis/redis_import.h"

enum { SOURCE, TARGET, NODES };

struct server {
	pid_t pid;
	int fd;
	char path[128];
};

static char dir[64];
static struct server nodes[NODES];
static struct scratch out, in;
static bool back, keep; /* of all imports: see struct redis_import */

/* --- servers ------------------------------------------------------------------------------- */

static void server_start(struct server *n, int number)
{
	snprintf(n->path, sizeof(n->path), "%s/%d.sock", dir, number);
	n->pid = fork();
	ck_assert_int_ge(n->pid, 0);
	if (n->pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (!freopen("/dev/null", "w", stdout)) _exit(126);
		execlp("redis-server", "redis-server", "--port", "0", "--unixsocket", n->path,
		       "--save", "", "--appendonly", "no", "--dir", dir, NULL);
		_exit(127);
	}
	struct sockaddr_un addr = { .sun_family = AF_UNIX };
	memcpy(addr.sun_path, n->path, strlen(n->path) + 1);
	n->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	for (int i = 0; i < 500; i++) {
		if (connect(n->fd, (struct sockaddr *)&addr, sizeof(addr)) == 0) return;
		usleep(20000);
	}
	ck_abort_msg("redis-server does not answer");
}

static void both_start(void)
{
	strcpy(dir, "/tmp/twinring-import-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	for (int i = 0; i < NODES; i++) server_start(&nodes[i], i);
}

static void both_stop(void)
{
	for (int i = 0; i < NODES; i++) {
		close(nodes[i].fd);
		kill(nodes[i].pid, SIGKILL);
		waitpid(nodes[i].pid, NULL, 0);
		unlink(nodes[i].path);
	}
	rmdir(dir);
	scratch_fini(&out);
	scratch_fini(&in);
}

/* Send what is in `out`, take the reply for one to `info`. Good until the next. */
static struct slice ask(int node, const struct op_info *info)
{
	for (size_t at = 0; at < out.n;) {
		ssize_t n = send(nodes[node].fd, out.p + at, out.n - at, MSG_NOSIGNAL);
		ck_assert_int_gt(n, 0);
		at += (size_t)n;
	}
	scratch_clear(&out);
	scratch_clear(&in);
	struct reply_resume resume = { 0 };
	struct reply reply;
	for (;;) {
		ssize_t n = recv(nodes[node].fd, scratch_reserve(&in, 65536), 65536, 0);
		ck_assert_int_gt(n, 0);
		in.n += (size_t)n;
		enum parse_result r =
		    codec_resp.parse_reply(info, (struct slice){ 0 }, in.p, in.n, &resume, &reply);
		ck_assert_msg(r == PARSE_OK || r == PARSE_NEED, "no legal reply to %s: %.*s",
			      info->name, (int)in.n, in.p);
		if (r == PARSE_OK) break;
	}
	ck_assert_uint_eq(reply.n, in.n);
	return scratch_slice(&in);
}

/* A command of space-separated words; any reply. */
static struct slice say(int node, const char *line)
{
	uint32_t words = 1;
	for (const char *c = line; *c; c++) words += *c == ' ';
	resp_put_head(&out, '*', words);
	for (const char *c = line;;) {
		size_t n = strcspn(c, " ");
		resp_put_bulk(&out, (struct slice){ c, n });
		if (!c[n]) break;
		c += n + 1;
	}
	return ask(node, &resp_command_at(RESP_EVAL)->op);
}

static void says(int node, const char *line, const char *want)
{
	struct slice got = say(node, line);
	ck_assert_msg(slice_eq(got, slice_of(want)), "%s: %.*s", line, (int)got.n, got.p);
}

static void epoch(const char *mark)
{
	char line[80];
	snprintf(line, sizeof(line), "SET twinring:epoch %s", mark);
	for (int i = 0; i < NODES; i++) says(i, line, "+OK\r\n");
}

static void fresh(void)
{
	for (int i = 0; i < NODES; i++) says(i, "FLUSHALL", "+OK\r\n");
	epoch("7.3");
	back = keep = false;
}

/* --- the three steps ----------------------------------------------------------------------- */

static struct scratch kept;
static enum redis_import_result dump(const char *key, const char *mark, uint64_t max,
				     struct redis_dump *d)
{
	struct redis_import im = { .mark = mark, .back = back, .keep = keep };
	redis_import_put_dump(&out, slice_of(key), &im, max);
	enum redis_import_result r =
	    redis_import_read(IMPORT_DUMP, ask(SOURCE, redis_import_op(IMPORT_DUMP)), d);
	if (r != IMPORT_OK) return r;
	scratch_clear(&kept);
	scratch_puts(&kept, d->value);
	d->value = scratch_slice(&kept);
	return r;
}

static enum redis_import_result restore(const char *key, const char *mark,
					const struct redis_dump *d, bool *did)
{
	struct redis_import im = { .mark = mark, .back = back, .keep = keep };
	redis_import_put_restore(&out, slice_of(key), &im, d);
	scratch_puts(&out, d->value);
	struct slice reply = ask(TARGET, redis_import_op(IMPORT_RESTORE));
	*did = redis_import_did(reply);
	return redis_import_read(IMPORT_RESTORE, reply, NULL);
}

static enum redis_import_result drop(const char *key, const char *mark, bool *did)
{
	struct redis_import im = { .mark = mark, .back = back, .keep = keep };
	redis_import_put_unlink(&out, slice_of(key), &im);
	struct slice reply = ask(SOURCE, redis_import_op(IMPORT_UNLINK));
	*did = redis_import_did(reply);
	return redis_import_read(IMPORT_UNLINK, reply, NULL);
}

static void move(const char *key)
{
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump(key, "7.3", 0, &d), IMPORT_OK);
	ck_assert_int_eq(restore(key, "7.3", &d, &did), IMPORT_OK);
	ck_assert(did);
	ck_assert_int_eq(drop(key, "7.3", &did), IMPORT_OK);
	ck_assert(did);
}

/* --- tests --------------------------------------------------------------------------------- */

static const struct {
	const char *make, *show;
} types[] = {
	{ "SET k v", "GET k" },
	{ "HSET k f v g 2", "HGETALL k" },
	{ "RPUSH k a b c", "LRANGE k 0 -1" },
	{ "SADD k 1 2 3", "SMEMBERS k" },
	{ "ZADD k 1 a 2.5 b", "ZRANGE k 0 -1 WITHSCORES" },
	{ "XADD k 5-1 f v", "XRANGE k - +" },
	{ "PFADD k a b c", "PFCOUNT k" },
	{ "SETBIT k 100 1", "BITCOUNT k" },
	{ "GEOADD k 13.36 38.11 P", "GEOPOS k P" },
};

/* What `line` shows at `node`, kept. */
static char *shown(int node, const char *line)
{
	struct slice got = say(node, line);
	return strndup(got.p, got.n);
}

START_TEST(every_type_moves_whole)
{
	fresh();
	say(SOURCE, types[_i].make);
	char *before = shown(SOURCE, types[_i].show);
	ck_assert_int_ne(before[0], '-');
	move("k");
	says(TARGET, types[_i].show, before);
	says(TARGET, "PTTL k", ":-1\r\n");
	says(SOURCE, "EXISTS k", ":0\r\n");
	free(before);
}
END_TEST

START_TEST(groups_of_a_stream_move_too)
{
	fresh();
	say(SOURCE, "XADD k 5-1 f v");
	say(SOURCE, "XGROUP CREATE k g 0");
	say(SOURCE, "XREADGROUP GROUP g c STREAMS k >");
	char *before = shown(SOURCE, "XPENDING k g");
	move("k");
	says(TARGET, "XPENDING k g", before);
	free(before);
}
END_TEST

START_TEST(value_may_be_any_bytes)
{
	fresh();
	resp_put_head(&out, '*', 3);
	resp_put_bulk(&out, SLICE("SET"));
	resp_put_bulk(&out, SLICE("k"));
	resp_put_bulk(&out, SLICE("a\0b\r\n\xff$3\r\n"));
	ask(SOURCE, &resp_command_at(RESP_SET)->op);
	move("k");
	struct slice got = say(TARGET, "GET k");
	ck_assert(slice_eq(got, SLICE("$10\r\na\0b\r\n\xff$3\r\n\r\n")));
}
END_TEST

/* How long `k` has to live at the target. */
static int64_t target_ttl(void)
{
	int64_t left;
	ck_assert(resp_integer(say(TARGET, "PTTL k"), &left));
	return left;
}

START_TEST(expiry_goes_as_time_left)
{
	fresh();
	says(SOURCE, "SET k v PX 90000", "+OK\r\n");
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	ck_assert_int_gt(d.left_ms, 60000);
	ck_assert_int_le(d.left_ms, 90000);
	usleep(30000);
	ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_OK);
	ck_assert_int_gt(target_ttl(), 60000);
	ck_assert_int_le(target_ttl(), d.left_ms);
}
END_TEST

/* RESTORE takes 0 for "never expires". */
START_TEST(no_time_left_is_not_for_ever)
{
	fresh();
	says(SOURCE, "SET k v", "+OK\r\n");
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	ck_assert_int_eq(d.left_ms, -1);
	d.left_ms = 0;
	ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_OK);
	usleep(5000);
	says(TARGET, "EXISTS k", ":0\r\n");
}
END_TEST

/* --- what is kept -------------------------------------------------------------------------- */

/* A source that comes back with an old snapshot has the key again, and the transition goes on under
 * a new mark. */
START_TEST(what_was_moved_under_an_earlier_mark_stays_moved)
{
	fresh();
	says(SOURCE, "SET k old", "+OK\r\n");
	move("k");
	says(TARGET, "DEL k", ":1\r\n");
	epoch("7.5");
	says(SOURCE, "SET k old", "+OK\r\n");
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump("k", "7.5", 0, &d), IMPORT_OK);
	ck_assert_int_eq(restore("k", "7.5", &d, &did), IMPORT_OK);
	ck_assert(!did);
	says(TARGET, "EXISTS k", ":0\r\n");
	/* the way back is another way */
	back = true;
	ck_assert_int_eq(restore("k", "7.5", &d, &did), IMPORT_OK);
	ck_assert(did);
}
END_TEST

START_TEST(a_source_keeps_a_copy)
{
	fresh();
	keep = true;
	says(SOURCE, "SET k v PX 90000", "+OK\r\n");
	move("k");
	says(SOURCE, "EXISTS k", ":0\r\n");
	says(SOURCE, "GET twinring:kept:7.3:k", "$1\r\nv\r\n");
	says(SOURCE, "SMEMBERS twinring:kept:7", "*1\r\n$3\r\n7.3\r\n");
	/* The copy is dumped, unless the target has shown that it has the key. */
	const struct redis_import im = { .mark = "7.3", .keep = true };
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	redis_import_put_dump_recorded(&out, SLICE("k"), &im, 0);
	ck_assert(resp_is_nil(ask(SOURCE, redis_import_op(IMPORT_DUMP))));
	ck_assert_int_eq(drop("k", "7.3", &did), IMPORT_OK);
	ck_assert(!did);
}
END_TEST

/* The target has lost the key, and that it had it. */
START_TEST(a_target_that_crashed_gets_the_copy)
{
	fresh();
	keep = true;
	says(SOURCE, "SET k v", "+OK\r\n");
	move("k");
	says(TARGET, "FLUSHALL", "+OK\r\n");
	epoch("7.5");
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump("k", "7.5", 0, &d), IMPORT_OK);
	ck_assert_int_eq(restore("k", "7.5", &d, &did), IMPORT_OK);
	ck_assert(did);
	ck_assert_int_eq(drop("k", "7.5", &did), IMPORT_OK);
	ck_assert(did);
	says(TARGET, "GET k", "$1\r\nv\r\n");
	says(SOURCE, "GET twinring:kept:7.5:k", "$1\r\nv\r\n");
	says(SOURCE, "EXISTS k twinring:kept:7.3:k", ":0\r\n");
}
END_TEST

/* SOURCE is the server that was the target until the transition was aborted. */
START_TEST(on_the_way_back_the_source_counts)
{
	struct redis_dump d;
	bool did;
	fresh();
	back = keep = true;
	says(SOURCE, "HSET twinring:moved:7 k 1 gone 1", ":2\r\n");
	says(SOURCE, "SET k new", "+OK\r\n");
	says(TARGET, "MSET k old gone old own old", "+OK\r\n"); /* from its last snapshot */
	move("k");
	says(TARGET, "GET k", "$3\r\nnew\r\n");
	ck_assert_int_eq(dump("gone", "7.3", 0, &d), IMPORT_ABSENT);
	ck_assert(d.given);
	ck_assert_int_eq(restore("gone", "7.3", &d, &did), IMPORT_OK);
	says(TARGET, "EXISTS gone", ":0\r\n");
	/* This one never moved. */
	ck_assert_int_eq(dump("own", "7.3", 0, &d), IMPORT_ABSENT);
	ck_assert(!d.given);
	ck_assert_int_eq(restore("own", "7.3", &d, &did), IMPORT_OK);
	says(TARGET, "GET own", "$3\r\nold\r\n");
	/* Once it has come back, what is told there counts. */
	says(TARGET, "DEL k", ":1\r\n");
	says(SOURCE, "SET k new", "+OK\r\n");
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_OK);
	says(TARGET, "EXISTS k", ":0\r\n");
}
END_TEST

/* It was started anew, and knows nothing of the key any more. */
START_TEST(on_the_way_back_a_copy_takes_the_place_of_a_lost_key)
{
	struct redis_dump d;
	bool did;
	fresh();
	back = keep = true;
	says(TARGET, "SADD twinring:kept:7 7.2", ":1\r\n");
	says(TARGET, "SET twinring:kept:7.2:k v", "+OK\r\n");
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_ABSENT);
	ck_assert(!d.given);
	ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_OK);
	says(TARGET, "GET k", "$1\r\nv\r\n");
}
END_TEST

/* Both rings name this server, by different host names. */
START_TEST(a_server_that_is_its_own_target_keeps_the_key)
{
	fresh();
	keep = _i;
	says(TARGET, "SET k v", "+OK\r\n");
	struct redis_import im = { .mark = "7.3", .back = false, .keep = keep };
	struct redis_dump d;
	bool did;
	says(SOURCE, "SET k v", "+OK\r\n"); /* only to get its dump */
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_OK);
	ck_assert(!did);
	redis_import_put_unlink(&out, SLICE("k"), &im);
	ck_assert(!redis_import_did(ask(TARGET, redis_import_op(IMPORT_UNLINK))));
	says(TARGET, "GET k", "$1\r\nv\r\n");
	says(TARGET, "EXISTS twinring:conflicts", ":0\r\n");
}
END_TEST

START_TEST(names_of_copies)
{
	struct slice mark, key;
	ck_assert(redis_import_is_kept(SLICE("twinring:kept:7.3:a:b"), &mark, &key));
	ck_assert(slice_eq(mark, SLICE("7.3")));
	ck_assert(slice_eq(key, SLICE("a:b")));
	ck_assert(redis_import_is_kept(SLICE("twinring:kept:7.3:"), &mark, &key));
	ck_assert_uint_eq(key.n, 0);
	ck_assert(!redis_import_is_kept(SLICE("twinring:kept:7-r"), &mark, &key));
	ck_assert(!redis_import_is_kept(SLICE("twinring:moved:7"), &mark, &key));
	ck_assert(!redis_import_is_kept(SLICE("k"), &mark, &key));
}
END_TEST

START_TEST(what_is_not_there_is_no_error)
{
	fresh();
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 100, &d), IMPORT_ABSENT);
	ck_assert_int_eq(drop("k", "7.3", &did), IMPORT_OK);
	ck_assert(!did);
}
END_TEST

START_TEST(large_keys_are_not_dumped)
{
	fresh();
	say(SOURCE, "SETRANGE k 20000 x");
	struct redis_dump d;
	ck_assert_int_eq(dump("k", "7.3", 20000, &d), IMPORT_BIG);
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	ck_assert_int_eq(dump("k", "7.3", 1000000, &d), IMPORT_OK);
	say(SOURCE, "SETRANGE k 600000 x");
	ck_assert_int_eq(dump("k", "7.3", 1000000, &d), IMPORT_BIG);
	/* A sample of its elements would not show the large one. */
	for (int i = 0; i < 2000; i++) {
		say(SOURCE, "RPUSH list a-small-element-of-a-long-list");
		if (i == 1000) say(SOURCE, "EVAL redis.call('RPUSH','list',('x'):rep(600000)) 0");
	}
	ck_assert_int_eq(dump("list", "7.3", 0, &d), IMPORT_BIG);
}
END_TEST

START_TEST(each_step_wants_its_epoch)
{
	fresh();
	says(SOURCE, "SET k v", "+OK\r\n");
	struct redis_dump d, unused;
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	static const char *const later[] = { "SET twinring:epoch 7.30", "SET twinring:epoch 8.1",
					     "DEL twinring:epoch" };
	for (size_t i = 0; i < sizeof(later) / sizeof(later[0]); i++) {
		for (int node = 0; node < NODES; node++) say(node, later[i]);
		ck_assert_int_eq(dump("k", "7.3", 0, &unused), IMPORT_REFUSED);
		ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_REFUSED);
		ck_assert_int_eq(drop("k", "7.3", &did), IMPORT_REFUSED);
	}
	says(TARGET, "EXISTS k twinring:moved:7", ":0\r\n");
	says(SOURCE, "GET k", "$1\r\nv\r\n");
}
END_TEST

/* A late restore must neither bring back what was deleted nor overwrite what is newer. */
START_TEST(moved_once_is_moved_for_the_epoch)
{
	fresh();
	says(SOURCE, "SET k old", "+OK\r\n");
	struct redis_dump late;
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 0, &late), IMPORT_OK);
	ck_assert_int_eq(restore("k", "7.3", &late, &did), IMPORT_OK);
	ck_assert(did);
	says(TARGET, "SET k new", "+OK\r\n");
	ck_assert_int_eq(restore("k", "7.3", &late, &did), IMPORT_OK);
	ck_assert(!did);
	says(TARGET, "GET k", "$3\r\nnew\r\n");
	says(TARGET, "DEL k", ":1\r\n");
	ck_assert_int_eq(restore("k", "7.3", &late, &did), IMPORT_OK);
	ck_assert(!did);
	says(TARGET, "EXISTS k", ":0\r\n");
}
END_TEST

/* A store keeps the source's value, too. */
START_TEST(present_target_is_kept_and_marked)
{
	fresh();
	keep = _i;
	says(SOURCE, "SET k old", "+OK\r\n");
	says(TARGET, "SET k new", "+OK\r\n");
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_OK);
	ck_assert(!did);
	says(TARGET, "GET k", "$3\r\nnew\r\n");
	says(TARGET, "HGETALL twinring:moved:7", "*2\r\n$1\r\nk\r\n$1\r\n1\r\n");
	says(TARGET, "HVALS twinring:conflicts", keep ? "*1\r\n$1\r\nk\r\n" : "*0\r\n");
	if (keep)
		says(TARGET,
		     "EVAL return(redis.call('GET',redis.call('HKEYS',KEYS[1])[1])) 1 "
		     "twinring:conflicts",
		     "$3\r\nold\r\n");
}
END_TEST

/* Were the key marked, the next import would unlink the only copy. */
START_TEST(failed_restore_leaves_no_mark)
{
	fresh();
	says(SOURCE, "SET k v", "+OK\r\n");
	struct redis_dump d;
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	struct redis_dump broken = { .value = SLICE("not a dump\r\n"), .left_ms = -1 };
	ck_assert_int_eq(restore("k", "7.3", &broken, &did), IMPORT_UNREADABLE);
	says(TARGET, "EXISTS k twinring:moved:7", ":0\r\n");
	says(TARGET, "CONFIG SET maxmemory 1000", "+OK\r\n");
	enum redis_import_result r = restore("k", "7.3", &d, &did);
	says(TARGET, "CONFIG SET maxmemory 0", "+OK\r\n");
	ck_assert_int_eq(r, IMPORT_FAILED);
	says(TARGET, "EXISTS k twinring:moved:7", ":0\r\n");
	ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_OK);
	ck_assert(did);
}
END_TEST

START_TEST(a_mark_without_a_value)
{
	fresh();
	says(SOURCE, "SET k v", "+OK\r\n");
	struct redis_dump d, none = { .value = SLICE("\r\n"), .left_ms = -1 };
	bool did;
	ck_assert_int_eq(dump("k", "7.3", 0, &d), IMPORT_OK);
	ck_assert_int_eq(restore("k", "7.3", &none, &did), IMPORT_OK);
	ck_assert(!did);
	ck_assert_int_eq(restore("k", "7.3", &d, &did), IMPORT_OK);
	ck_assert(!did);
	says(TARGET, "EXISTS k", ":0\r\n");
}
END_TEST

START_TEST(our_keys_are_known)
{
	ck_assert(redis_import_is_ours(SLICE("twinring:epoch")));
	ck_assert(redis_import_is_ours(SLICE("twinring:moved:1.2")));
	ck_assert(!redis_import_is_ours(SLICE("twinring")));
	ck_assert(!redis_import_is_ours(SLICE("")));
}
END_TEST

int main(void)
{
	Suite *s = suite_create("redis_import");
	TCase *t = tcase_create("scripts");
	tcase_add_unchecked_fixture(t, both_start, both_stop);
	tcase_set_timeout(t, 30);
	tcase_add_loop_test(t, every_type_moves_whole, 0, sizeof(types) / sizeof(types[0]));
	tcase_add_test(t, groups_of_a_stream_move_too);
	tcase_add_test(t, value_may_be_any_bytes);
	tcase_add_test(t, expiry_goes_as_time_left);
	tcase_add_test(t, no_time_left_is_not_for_ever);
	tcase_add_test(t, what_was_moved_under_an_earlier_mark_stays_moved);
	tcase_add_test(t, a_source_keeps_a_copy);
	tcase_add_test(t, a_target_that_crashed_gets_the_copy);
	tcase_add_test(t, on_the_way_back_the_source_counts);
	tcase_add_test(t, on_the_way_back_a_copy_takes_the_place_of_a_lost_key);
	tcase_add_loop_test(t, a_server_that_is_its_own_target_keeps_the_key, 0, 2);
	tcase_add_test(t, names_of_copies);
	tcase_add_test(t, what_is_not_there_is_no_error);
	tcase_add_test(t, large_keys_are_not_dumped);
	tcase_add_test(t, each_step_wants_its_epoch);
	tcase_add_test(t, moved_once_is_moved_for_the_epoch);
	tcase_add_loop_test(t, present_target_is_kept_and_marked, 0, 2);
	tcase_add_test(t, failed_restore_leaves_no_mark);
	tcase_add_test(t, a_mark_without_a_value);
	tcase_add_test(t, our_keys_are_known);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}

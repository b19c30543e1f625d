#include "agent/server/redis_needs.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"
#include "common/proto/redis/redis_replies.h"

#define KEY(name) " " REDIS_TEST_PREFIX name

/* Rows run in this order, and may use what earlier rows have written. */
static const struct needed_command rows[] = {
	/* This row must be first. A full Redis allows UNLINK, and then allows all further writes of
	 * the same script (see write_even_if_full.lua). */
	{ "UNLINK", KEY("none"), NEED_ALWAYS, IN_SCRIPT },
	{ "SCAN", " 0 COUNT 1", NEED_ALWAYS, IN_SCRIPT },
	{ "DBSIZE", "", NEED_ALWAYS, IN_SCRIPT },
	{ "TIME", "", NEED_ALWAYS, IN_SCRIPT },
	{ "SET", KEY("old") " x", NEED_ALWAYS, IN_SCRIPT },
	{ "RENAME", KEY("old") KEY("string"), NEED_ALWAYS, IN_SCRIPT },
	{ "GET", KEY("string"), NEED_ALWAYS, IN_SCRIPT },
	{ "EXISTS", KEY("string"), NEED_ALWAYS, IN_SCRIPT },
	{ "TYPE", KEY("string"), NEED_ALWAYS, IN_SCRIPT },
	{ "PTTL", KEY("string"), NEED_ALWAYS, IN_SCRIPT },
	{ "PEXPIREAT", KEY("none") " 1", NEED_ALWAYS, IN_SCRIPT },
	{ "HSET", KEY("hash") " f x", NEED_ALWAYS, IN_SCRIPT },
	{ "HGET", KEY("hash") " f", NEED_ALWAYS, IN_SCRIPT },
	{ "HEXISTS", KEY("hash") " f", NEED_ALWAYS, IN_SCRIPT },
	{ "HLEN", KEY("hash"), NEED_ALWAYS, IN_SCRIPT },
	{ "HSCAN", KEY("hash") " 0", NEED_ALWAYS, IN_SCRIPT },
	{ "HDEL", KEY("hash") " f", NEED_ALWAYS, IN_SCRIPT },
	{ "SADD", KEY("set") " x", NEED_ALWAYS, IN_SCRIPT },
	{ "SCARD", KEY("set"), NEED_ALWAYS, IN_SCRIPT },
	{ "SMEMBERS", KEY("set"), NEED_ALWAYS, IN_SCRIPT },
	{ "SSCAN", KEY("set") " 0", NEED_ALWAYS, IN_SCRIPT },
	{ "INCRBY", KEY("number") " 1", NEED_ALWAYS, IN_SCRIPT },
	{ "STRLEN", KEY("string"), NEED_STRINGS, IN_SCRIPT },
	{ "GETRANGE", KEY("string") " 0 0", NEED_STRINGS, IN_SCRIPT },
	{ "SETRANGE", KEY("string") " 1 x", NEED_STRINGS, IN_SCRIPT },
	{ "RPUSH", KEY("list") " x", NEED_LISTS, IN_SCRIPT },
	{ "LLEN", KEY("list"), NEED_LISTS, IN_SCRIPT },
	{ "LRANGE", KEY("list") " 0 0", NEED_LISTS, IN_SCRIPT },
	{ "ZADD", KEY("zset") " 1 x", NEED_ALWAYS, IN_SCRIPT },
	{ "ZSCORE", KEY("zset") " x", NEED_ALWAYS, IN_SCRIPT },
	{ "ZRANGEBYLEX", KEY("zset") " - +", NEED_ALWAYS, IN_SCRIPT },
	{ "ZREM", KEY("zset") " x", NEED_ALWAYS, IN_SCRIPT },
	{ "ZCARD", KEY("zset"), NEED_SORTED_SETS, IN_SCRIPT },
	{ "ZRANGE", KEY("zset") " 0 0", NEED_SORTED_SETS, IN_SCRIPT },
	{ "XADD", KEY("stream") " 1-1 f x", NEED_STREAMS, IN_SCRIPT },
	{ "XLEN", KEY("stream"), NEED_STREAMS, IN_SCRIPT },
	{ "XRANGE", KEY("stream") " - +", NEED_STREAMS, IN_SCRIPT },
	{ "XGROUP", " CREATE" KEY("stream") " g 0", NEED_STREAMS, IN_SCRIPT },
	{ "XINFO", " GROUPS" KEY("stream"), NEED_STREAMS, IN_SCRIPT },
	{ "XCLAIM", KEY("stream") " g c 0 1-1 FORCE JUSTID", NEED_STREAMS, IN_SCRIPT },
	{ "XPENDING", KEY("stream") " g", NEED_STREAMS, IN_SCRIPT },
	{ "XSETID", KEY("stream") " 2-2", NEED_STREAMS, IN_SCRIPT },
	{ "XDEL", KEY("stream") " 1-1", NEED_STREAMS, IN_SCRIPT },
	{ "XTRIM", KEY("stream") " MAXLEN 0", NEED_STREAMS, IN_SCRIPT },
	{ "MEMORY", " USAGE" KEY("string"), NEED_DUMPS, IN_SCRIPT },
	{ "OBJECT", " IDLETIME" KEY("none"), NEED_USAGE, IN_SCRIPT },
	{ "DUMP", KEY("string"), NEED_DUMPS, IN_SCRIPT },
	/* Redis answers BUSYKEY if the command is allowed */
	{ "RESTORE", KEY("string") " 0 x", NEED_DUMPS, IN_SCRIPT },
	{ "HPTTL", KEY("hash") " FIELDS 1 f", NEED_FIELD_TTLS, IN_SCRIPT },
	{ "HPEXPIREAT", KEY("hash") " 1 FIELDS 1 f", NEED_FIELD_TTLS, IN_SCRIPT },
	{ "SPTTL", KEY("set") " MEMBERS 1 x", NEED_MEMBER_TTLS, IN_SCRIPT },
	{ "SPEXPIREAT", KEY("set") " 1 MEMBERS 1 x", NEED_MEMBER_TTLS, IN_SCRIPT },
	{ "BLESS", " GET" KEY("string"), NEED_BLESS, IN_SCRIPT },
	{ "PUBLISH", " " REDIS_QUIET_CHANNEL " end", NEED_QUIET, IN_SCRIPT },
	{ "EXISTS", " ~no-pattern-names-this-key~", NEED_ANY_KEY, IN_SCRIPT },
	{ "PING", "", NEED_ALWAYS, ALONE },
	{ "MULTI", "", NEED_ALWAYS, ALONE },
	{ "EXEC", "", NEED_ALWAYS, ALONE },
	{ "CLIENT KILL", " ID 9223372036854775807", NEED_KILL, ALONE },
	{ "CLIENT TRACKING", " OFF", NEED_TRACKING, ALONE },
	{ "INFO", " server", NEED_INFO, ALONE },
	{ "SCRIPT", " EXISTS none", NEED_TOKENS, ALONE },
	/* Redis answers with a syntax error if the command is allowed */
	{ "BGSAVE", " no-such-option", NEED_SNAPSHOTS, ALONE },
	{ "FUNCTION", " LIST LIBRARYNAME none", NEED_FUNCTIONS, ALONE },
};

enum { ROWS = sizeof(rows) / sizeof(rows[0]) };

const struct needed_command *redis_needed_command(size_t index)
{
	return index < ROWS ? &rows[index] : NULL;
}

const char *redis_need_type(enum redis_need need)
{
	static const char *const types[NEED_MAX] = { [NEED_STRINGS] = "string",
						     [NEED_LISTS] = "list",
						     [NEED_SORTED_SETS] = "zset",
						     [NEED_STREAMS] = "stream" };
	return types[need];
}

static void record_lack(struct redis_lacks *l, enum redis_need need, const char *command,
			struct slice error)
{
	char *list = l->commands[need];
	const size_t at = strlen(list);
	snprintf(list + at, sizeof(l->commands[need]) - at, "%s%s", at ? ", " : "", command);
	if (need != NEED_ALWAYS || l->error[0]) return;
	error = slice_trim_newline(error);
	snprintf(l->error, sizeof(l->error), "%.*s",
		 (int)(error.n < sizeof(l->error) ? error.n : sizeof(l->error)), error.p);
	text_make_printable(l->error);
}

static void trial_on_script(void *ctx, const struct server_answer *a)
{
	struct redis_trial *t = ctx;
	struct resp_cursor rest;
	if (a->why) return;
	t->met_busy_server |= redis_must_ask_again(a->bytes);
	if (redis_refuses_command(a->bytes)) record_lack(&t->lacks, NEED_ALWAYS, "EVAL", a->bytes);
	if (!resp_enter(a->bytes, &rest) || rest.left == 0) return;
	const struct slice dump = resp_text(resp_next(&rest));
	if (dump.n > 0) scratch_puts(&t->dump, dump);
	for (size_t i = 0; i < ROWS && rest.left > 0; i++) {
		if (rows[i].place != IN_SCRIPT) continue;
		const struct slice error = resp_text(resp_next(&rest));
		if (error.n == 0) continue;
		/* If the server does not know the commands of an attribute, such as HPTTL, no key
		 * has that attribute, so a move loses nothing. If the server knows them but forbids
		 * them, keys may have attributes that we cannot copy. In this second case, record
		 * the refusal under NEED_ALWAYS, which rules out a ring change. */
		const bool forbidden = redis_need_is_attribute(rows[i].need) &&
				       !memmem(error.p, error.n, "Unknown", 7);
		record_lack(&t->lacks, forbidden ? NEED_ALWAYS : rows[i].need, rows[i].command,
			    error);
	}
}

static void trial_on_alone(void *ctx, const struct server_answer *a)
{
	struct redis_trial *t = ctx;
	if (a->why) return;
	while (rows[t->next].place != ALONE) t->next++;
	const struct needed_command *r = &rows[t->next++];
	t->met_busy_server |= redis_must_ask_again(a->bytes);
	if (redis_refuses_command(a->bytes)) record_lack(&t->lacks, r->need, r->command, a->bytes);
}

void redis_trial_begin(struct redis_trial *t, struct server_conn *c)
{
	struct scratch request = { 0 }, line = { 0 };
	uint64_t count = 0;
	redis_trial_fini(t);
	for (size_t i = 0; i < ROWS; i++) count += rows[i].place == IN_SCRIPT;
	resp_put_head(&request, '*', 3 + count);
	resp_put_bulk(&request, SLICE("EVAL"));
	resp_put_bulk(&request, slice_of(lua_try_commands));
	resp_put_bulk(&request, SLICE("0"));
	for (size_t i = 0; i < ROWS; i++) {
		scratch_clear(&line);
		scratch_printf(&line, "%s%s", rows[i].command, rows[i].arguments);
		if (rows[i].place == IN_SCRIPT) {
			resp_put_bulk(&request, scratch_slice(&line));
			continue;
		}
		scratch_puts(&line, SLICE("\r\n"));
		server_conn_ask(c, SERVER_RESP, scratch_slice(&line), trial_on_alone, t);
	}
	server_conn_ask(c, SERVER_RESP, scratch_slice(&request), trial_on_script, t);
	scratch_fini(&request);
	scratch_fini(&line);
}

void redis_trial_fini(struct redis_trial *t)
{
	scratch_fini(&t->dump);
	*t = (struct redis_trial){ 0 };
}

static void ask_script(struct server_conn *c, const char *verb, struct slice argument,
		       server_answer_fn fn, void *ctx)
{
	server_conn_ask_words(c, fn, ctx, RESP_WORDS(SLICE("SCRIPT"), slice_of(verb), argument));
}

void redis_load_token(struct server_conn *c, server_answer_fn fn, void *ctx)
{
	char text[80];
	snprintf(text, sizeof(text), "return 'twinring %d %llu'", (int)getpid(),
		 (unsigned long long)clock_wall_us());
	ask_script(c, "LOAD", slice_of(text), fn, ctx);
}

void redis_find_token(struct server_conn *c, struct slice sha, server_answer_fn fn, void *ctx)
{
	ask_script(c, "EXISTS", sha, fn, ctx);
}

#include "proxy/redis/blocking/wait_command.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/redis/reply.h"

enum {
	TIMEOUT_TEXT_MAX = 64,
	STREAM_ID_MAX = 41, /* two numbers of 64 bits, and a '-' */
};

/* clang-format off */
static const struct wait_kind kinds[] = {
	{ RESP_BLPOP,            RESP_LPOP,       RESP_LLEN,  WAIT_POP },
	{ RESP_BRPOP,            RESP_RPOP,       RESP_LLEN,  WAIT_POP },
	{ RESP_BZPOPMIN,         RESP_ZPOPMIN,    RESP_ZCARD, WAIT_POP },
	{ RESP_BZPOPMAX,         RESP_ZPOPMAX,    RESP_ZCARD, WAIT_POP },
	{ RESP_BLMPOP,           RESP_LMPOP,      RESP_LLEN,  WAIT_MPOP },
	{ RESP_BZMPOP,           RESP_ZMPOP,      RESP_ZCARD, WAIT_MPOP },
	{ RESP_BLMOVE,           RESP_LMOVE,      RESP_LLEN,  WAIT_MOVE },
	{ RESP_BRPOPLPUSH,       RESP_RPOPLPUSH,  RESP_LLEN,  WAIT_MOVE },
	{ RESP_XREAD_BLOCK,      RESP_XREAD,      RESP_COUNT, WAIT_STREAMS },
	{ RESP_XREADGROUP_BLOCK, RESP_XREADGROUP, RESP_COUNT, WAIT_STREAMS },
};
/* clang-format on */

/* --- reading ------------------------------------------------------------------------------- */

/* These two parse a timeout, where 0 means none. They return NULL on success, or else the error
 * reply for the client. */
static const char *read_seconds(struct slice s, long double *ms_out)
{
	char text[TIMEOUT_TEXT_MAX] = "", *end;
	if (s.n > 0 && s.n < sizeof(text)) memcpy(text, s.p, s.n);
	errno = 0;
	*ms_out = ceill(strtold(text, &end) * 1000);
	if (s.n == 0 || end != text + s.n || resp_is_blank(text[0]) || isnan(*ms_out) ||
	    errno == ERANGE)
		return "-ERR timeout is not a float or out of range\r\n";
	return NULL;
}

static const char *read_milliseconds(struct slice s, long double *ms_out)
{
	int64_t ms = 0;
	if (!arg_integer(s, &ms)) return "-ERR timeout is not an integer or out of range\r\n";
	*ms_out = ms;
	return NULL;
}

/* The index of the timeout in cmd->argv. For streams, the index of the word BLOCK. */
static uint32_t find_timeout(const struct wait_kind *kind, const struct command *cmd)
{
	if (kind->form == WAIT_STREAMS) return resp_find_block(cmd);
	return kind->form == WAIT_MPOP ? 1 : cmd->argc - 1;
}

/* Copies the arguments, without the timeout. The timeout takes up `timeout_args` arguments,
 * starting at index `timeout_at`. Each argument gets extra room, so that '$' can later be replaced
 * by an id. */
static struct wait_command *copy_arguments(const struct command *cmd, uint32_t timeout_at,
					   uint32_t timeout_args)
{
	const uint32_t argc = cmd->argc - 1 - timeout_args;
	size_t size = sizeof(struct wait_command) + argc * sizeof(struct slice);
	for (uint32_t i = 1; i < cmd->argc; i++) size += cmd->argv[i].n + STREAM_ID_MAX;
	struct wait_command *c = xcalloc(1, size);
	char *text = (char *)(c->argv + argc);
	for (uint32_t i = 1; i < cmd->argc; i++) {
		if (i - timeout_at < timeout_args) continue;
		c->argv[c->argc++] = (struct slice){ text, cmd->argv[i].n };
		text = (char *)mempcpy(text, cmd->argv[i].p, cmd->argv[i].n) + STREAM_ID_MAX;
	}
	c->first_key = cmd->first_key - 1 - (cmd->first_key > timeout_at ? timeout_args : 0);
	c->key_count = cmd->key_count;
	return c;
}

struct wait_command *wait_command_new(const struct command *cmd, const char **error_out)
{
	const struct wait_kind *kind = kinds;
	while (kind->id != cmd->info->id) kind++;
	const bool streams = kind->form == WAIT_STREAMS;
	const uint32_t at = find_timeout(kind, cmd);
	long double ms = 0;
	*error_out =
	    streams ? read_milliseconds(cmd->argv[at + 1], &ms) : read_seconds(cmd->argv[at], &ms);
	if (!*error_out) *error_out = arg_timeout_error(ms);
	if (*error_out) return NULL;
	struct wait_command *c = copy_arguments(cmd, at, streams ? 2 : 1);
	c->kind = kind;
	c->timeout_us = arg_timeout_us(ms);
	return c;
}

/* --- questions ----------------------------------------------------------------------------- */

/* The index of the first argument after the keys. */
static uint32_t behind_keys(const struct wait_command *c)
{
	return c->first_key + c->key_count;
}

struct wait_question wait_command_question(const struct wait_command *c, uint32_t i,
					   struct scratch *room)
{
	struct wait_question q = { .id = (enum resp_id)c->kind->takes,
				   .argv = &c->argv[c->first_key + i],
				   .argc = 1,
				   .key_count = 1,
				   .popped_count = 1 };
	if (c->reads_singly) {
		struct slice *argv =
		    (struct slice *)scratch_reserve(room, (c->first_key + 2) * sizeof(*argv));
		memcpy(argv, c->argv, c->first_key * sizeof(*argv));
		argv[c->first_key] = wait_command_key(c, i);
		argv[c->first_key + 1] = c->argv[behind_keys(c) + i];
		q.argv = argv;
		q.argc = c->first_key + 2;
		q.first_key = c->first_key;
		q.popped_count = 0;
	} else if (wait_command_is_whole(c)) {
		q.argv = c->argv;
		q.argc = c->argc;
		q.first_key = c->first_key;
		q.key_count = c->key_count;
		q.popped_count = wait_command_takes(c) ? wait_command_awaited_count(c) : 0;
	} else if (c->kind->form == WAIT_MPOP) {
		const uint32_t options = c->argc - behind_keys(c);
		struct slice *argv =
		    (struct slice *)scratch_reserve(room, (2 + options) * sizeof(*argv));
		argv[0] = SLICE("1");
		argv[1] = wait_command_key(c, i);
		memcpy(argv + 2, c->argv + behind_keys(c), options * sizeof(*argv));
		q.argv = argv;
		q.argc = 2 + options;
		q.first_key = 1;
	}
	return q;
}

bool wait_commands_ask_alike(const struct wait_command *a, const struct wait_command *b)
{
	if (a->kind != b->kind || a->reads_singly != b->reads_singly) return false;
	const uint32_t from_a = wait_command_is_whole(a) ? 0 : behind_keys(a);
	const uint32_t from_b = wait_command_is_whole(b) ? 0 : behind_keys(b);
	bool same = a->argc - from_a == b->argc - from_b;
	for (uint32_t i = 0; same && from_a + i < a->argc; i++)
		same = slice_eq(a->argv[from_a + i], b->argv[from_b + i]);
	return same;
}

/* Reads the options before STREAMS. Returns false if there is an option other than GROUP, COUNT or
 * NOACK. */
static bool read_stream_options(const struct wait_command *c, struct slice *group_out)
{
	for (uint32_t i = 0; i + 1 < c->first_key; i++) {
		if (resp_is(c->argv[i], "group")) {
			*group_out = c->argv[i + 1];
			i += 2;
		} else if (resp_is(c->argv[i], "count")) {
			i++;
		} else if (!resp_is(c->argv[i], "noack")) {
			return false;
		}
	}
	return true;
}

bool wait_command_needs_polls(const struct wait_command *c)
{
	struct slice group = { 0 };
	return c->kind->form == WAIT_STREAMS && !read_stream_options(c, &group);
}

void wait_command_put_interest(const struct wait_command *c, uint32_t i, struct scratch *out)
{
	const bool streams = c->kind->form == WAIT_STREAMS;
	struct slice group = SLICE("");
	resp_put_head(out, ':', streams ? c->kind->takes : c->kind->counts);
	resp_put_bulk(out, wait_command_key(c, i));
	if (!streams) return;
	resp_put_bulk(out, c->argv[behind_keys(c) + i]);
	if (read_stream_options(c, &group)) resp_put_bulk(out, group);
	else
		for (uint32_t k = 0; k < c->first_key; k++) resp_put_bulk(out, c->argv[k]);
}

bool wait_command_lacks_id(const struct wait_command *c, uint32_t i)
{
	return !wait_command_takes(c) && slice_eq(c->argv[behind_keys(c) + i], SLICE("$"));
}

bool wait_command_set_id(struct wait_command *c, uint32_t i, struct slice id)
{
	struct slice *arg = &c->argv[behind_keys(c) + i];
	if (id.n == 0 || id.n > STREAM_ID_MAX || slice_eq(id, SLICE("$"))) return false;
	memcpy((char *)arg->p, id.p, id.n);
	arg->n = id.n;
	return true;
}

/* --- writing ------------------------------------------------------------------------------- */

size_t wait_command_bytes(const struct wait_command *c)
{
	size_t n = 128;
	for (uint32_t i = 0; i < c->argc; i++) n += c->argv[i].n + 16;
	return n;
}

void wait_command_put(const struct wait_command *c, uint64_t timeout_us, size_t prefix_bytes,
		      struct scratch *out)
{
	bool streams = c->kind->form == WAIT_STREAMS, first = streams || c->kind->form == WAIT_MPOP;
	char left[32];
	if (streams) snprintf(left, sizeof(left), "%llu", (unsigned long long)timeout_us / 1000);
	else snprintf(left, sizeof(left), "%.3f", (double)timeout_us / 1e6);
	resp_put_head(out, '*', 2 + streams + c->argc);
	resp_put_bulk(out,
		      slice_of(resp_command_at(streams ? c->kind->takes : c->kind->id)->op.name));
	if (streams) resp_put_bulk(out, SLICE("BLOCK"));
	if (first) resp_put_bulk(out, slice_of(left));
	for (uint32_t i = 0; i < c->argc; i++) {
		size_t less = i - c->first_key < c->key_count ? prefix_bytes : 0;
		resp_put_bulk(out, (struct slice){ c->argv[i].p + less, c->argv[i].n - less });
	}
	if (!first) resp_put_bulk(out, slice_of(left));
}

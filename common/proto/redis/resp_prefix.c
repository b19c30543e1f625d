#include "common/proto/redis/resp_prefix.h"

#include "common/proto/redis/codec_resp.h"

/* --- requests ------------------------------------------------------------------------------ */

static int compare_places(const void *a, const void *b)
{
	const struct slice *x = a, *y = b;
	return (x->p > y->p) - (x->p < y->p);
}

void resp_put_renamed(struct parser *p, const struct command *cmd, resp_key_fn *put_key,
		      const void *ctx, struct scratch *out)
{
	const char *done = cmd->head.p, *end = done + cmd->head.n;
	/* Keys that are listed behind the arguments may have any order there. */
	if (cmd->first_key >= cmd->argc)
		qsort(p->argv + cmd->first_key, cmd->key_count, sizeof(*p->argv), compare_places);
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		struct slice key = command_key(cmd, i);
		const char *head = resp_whole_argument(key).p;
		if (head < done) continue; /* it was listed twice */
		scratch_put(out, done, (size_t)(head - done));
		put_key(ctx, key, out);
		done = key.p + key.n + 2;
	}
	scratch_put(out, done, (size_t)(end - done));
}

static void put_prefixed_key(const void *ctx, struct slice key, struct scratch *out)
{
	const struct slice *prefix = ctx;
	resp_put_head(out, '$', prefix->n + key.n);
	scratch_puts(out, *prefix);
	scratch_put(out, key.p, key.n + 2);
}

static enum parse_result parse_request(struct parser *p, const struct codec_limits *limits,
				       const char *data, size_t n, struct parse_resume *resume,
				       struct command *cmd, size_t *skip_out)
{
	enum parse_result r = resp_parse_request(p, limits, data, n, resume, cmd, skip_out);
	if (r != PARSE_OK || cmd->key_count == 0) return r;
	const size_t consumed = cmd->consumed;
	struct codec_limits plain = *limits;
	struct parse_resume fresh = { 0 };
	plain.prefix = (struct slice){ 0 };
	scratch_clear(&p->prefixed);
	scratch_reserve(&p->prefixed, cmd->head.n + cmd->key_count * (limits->prefix.n + 2));
	resp_put_renamed(p, cmd, put_prefixed_key, &limits->prefix, &p->prefixed);
	r = resp_parse_request(p, &plain, p->prefixed.p, p->prefixed.n, &fresh, cmd, skip_out);
	cmd->consumed = consumed;
	return r;
}

const struct codec codec_resp_prefixed = {
	.protocol = PROTOCOL_REDIS,
	.name = "redis",
	.op_count = RESP_COUNT,
	.parse_request = parse_request,
};

void resp_put_pattern(struct scratch *out, struct slice prefix, struct slice pattern)
{
	size_t quoted = 0;
	for (size_t i = 0; i < prefix.n; i++) quoted += strchr("*?[]\\", prefix.p[i]) != NULL;
	resp_put_head(out, '$', prefix.n + quoted + pattern.n);
	for (size_t i = 0; i < prefix.n; i++) {
		if (strchr("*?[]\\", prefix.p[i])) scratch_put(out, "\\", 1);
		scratch_put(out, &prefix.p[i], 1);
	}
	scratch_puts(out, pattern);
	scratch_put(out, "\r\n", 2);
}

/* --- replies ------------------------------------------------------------------------------- */

bool resp_returns_keys(uint16_t id)
{
	return id == RESP_LMPOP || id == RESP_ZMPOP || id == RESP_XREAD || id == RESP_XREADGROUP;
}

bool resp_tells_keys(uint16_t id)
{
	/* The errors of all commands of streams do. */
	return resp_returns_keys(id) || resp_command_at(id)->group == GROUP_STREAM;
}

void resp_put_short_key(struct scratch *out, struct slice key, size_t prefix_bytes)
{
	struct slice text = resp_text(key);
	if (text.n < prefix_bytes) prefix_bytes = text.n; /* the server has made it up */
	resp_put_bulk(out, (struct slice){ text.p + prefix_bytes, text.n - prefix_bytes });
}

/* -NOGROUP No such key 'KEY' or consumer group 'g'
 * -NOGROUP No such consumer group 'g' for key name 'KEY' */
static void put_error(struct scratch *out, struct slice error, size_t prefix_bytes)
{
	static const struct slice begin = SLICE("-NOGROUP No such key '"),
				  behind = SLICE("' for key name '");
	const char *key = NULL, *end = error.p + error.n;
	if (error.n > begin.n && memcmp(error.p, begin.p, begin.n) == 0) key = error.p + begin.n;
	else if ((key = memmem(error.p, error.n, behind.p, behind.n))) key += behind.n;
	if (!key || (size_t)(end - key) < prefix_bytes) {
		scratch_puts(out, error);
		return;
	}
	scratch_put(out, error.p, (size_t)(key - error.p));
	scratch_put(out, key + prefix_bytes, (size_t)(end - key) - prefix_bytes);
}

/* What a value that holds others begins with, "*2\r\n". It is cut off. */
static void put_head(struct scratch *out, struct slice *value)
{
	const char *line = value->n > 0 ? memchr(value->p, '\n', value->n) : NULL;
	if (!line) {
		*value = (struct slice){ 0 };
		return;
	}
	size_t n = (size_t)(line - value->p) + 1;
	scratch_put(out, value->p, n);
	*value = (struct slice){ value->p + n, value->n - n };
}

/* A key, and what belongs to it. */
static void put_pair(struct scratch *out, struct slice *rest, size_t prefix_bytes)
{
	resp_put_short_key(out, resp_next_value(rest), prefix_bytes);
	scratch_puts(out, resp_next_value(rest));
}

void resp_put_without_prefix(struct scratch *out, uint16_t id, struct slice reply,
			     size_t prefix_bytes)
{
	const bool reads = id == RESP_XREAD || id == RESP_XREADGROUP;
	if (resp_is_error(reply)) {
		put_error(out, reply, prefix_bytes);
	} else if (!resp_returns_keys(id) || resp_is_nil(reply)) {
		scratch_puts(out, reply);
	} else {
		/* XREAD: with RESP2 an array of pairs, with RESP3 a map. */
		const bool map = reply.p[0] == '%';
		put_head(out, &reply);
		for (size_t before = 0; reply.n > 0 && reply.n != before;) {
			before = reply.n;
			if (reads && !map) put_head(out, &reply);
			put_pair(out, &reply, prefix_bytes);
		}
	}
}

/* codec_resp_request.c - one request: "*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n".
 *
 * Stricter than redis, which takes any two bytes for the line end behind a bulk: what two readers
 * could read differently never reaches a server. So the input is the canonical form, and is
 * forwarded as it stands.
 */
#include <strings.h>

#include "common/base/hex.h"
#include "common/model/pool/label.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"

enum { DIGITS_MAX = 10 };

/* The digits of a header and its CRLF at *at. */
static enum parse_result header_number(const char *data, size_t n, size_t *at, uint64_t *value_out)
{
	size_t i = *at;
	uint64_t v = 0;
	while (i < n && (unsigned)(data[i] - '0') < 10) {
		if (i - *at >= DIGITS_MAX) return PARSE_FATAL;
		if (v == 0 && i > *at) return PARSE_FATAL; /* a leading zero */
		v = v * 10 + (unsigned)(data[i++] - '0');
	}
	if (i == n) return PARSE_NEED;
	if (i == *at || data[i] != '\r') return PARSE_FATAL;
	if (i + 1 == n) return PARSE_NEED;
	if (data[i + 1] != '\n') return PARSE_FATAL;
	*at = i + 2;
	*value_out = v;
	return PARSE_OK;
}

struct request_reader {
	struct parser *p;
	const struct codec_limits *limits;
	const char *data;
	size_t n;
	struct parse_resume *resume;
	struct command *cmd;
};

static enum parse_result wrong_type(struct request_reader *r, char got)
{
	char text[] = "expected '$', got ' '";
	if (got > ' ' && got < 0x7f) text[sizeof(text) - 3] = got;
	return resp_fatal(r->p, r->cmd, text);
}

/* One "$3\r\nkey\r\n" at *at. */
static inline enum parse_result read_bulk(struct request_reader *r, size_t *at, struct slice *out)
{
	size_t i = *at;
	if (i == r->n) return PARSE_NEED;
	if (r->data[i] != '$') return wrong_type(r, r->data[i]);
	i++;
	uint64_t len;
	enum parse_result result = header_number(r->data, r->n, &i, &len);
	if (result == PARSE_NEED) return PARSE_NEED;
	if (result != PARSE_OK || len > r->limits->value_max_bytes)
		return resp_fatal(r->p, r->cmd, "invalid bulk length");
	if (i + len + 2 > r->limits->request_max_bytes)
		return resp_fatal(r->p, r->cmd, "request too large");
	/* Each byte of the line end is judged as soon as it is there, as with any other byte. */
	if (i + len < r->n && r->data[i + len] != '\r')
		return resp_fatal(r->p, r->cmd, "expected CRLF after bulk");
	if (i + len + 2 > r->n) {
		r->resume->need = i + len + 2;
		return PARSE_NEED;
	}
	if (r->data[i + len + 1] != '\n')
		return resp_fatal(r->p, r->cmd, "expected CRLF after bulk");
	*out = (struct slice){ r->data + i, len };
	*at = i + len + 2;
	return PARSE_OK;
}

/* The count behind '*'. Redis skips *0 and *-1 without a word. */
static enum parse_result read_count(struct request_reader *r, size_t *at, uint64_t *count_out)
{
	const bool is_negative = *at + 1 < r->n && r->data[*at + 1] == '-';
	size_t i = *at + 1 + is_negative;
	enum parse_result result = header_number(r->data, r->n, &i, count_out);
	if (result == PARSE_NEED) return PARSE_NEED;
	if (result == PARSE_OK && is_negative == (*count_out > 0)) {
		r->cmd->info = &resp_command_at(RESP_NOT_KNOWN)->op;
		r->cmd->flags = CMD_EMPTY;
		r->cmd->consumed = i;
		return PARSE_ERROR;
	}
	uint32_t most =
	    r->limits->args_max < RESP_MULTIBULK_MAX ? r->limits->args_max : RESP_MULTIBULK_MAX;
	if (result != PARSE_OK || *count_out == 0 || *count_out > most)
		return resp_fatal(r->p, r->cmd, "invalid multibulk length");
	*at = i;
	return PARSE_OK;
}

/* Go over the arguments that came since the last call, without keeping them: until the rest is
 * here, the parser serves other clients. */
static enum parse_result skim(struct request_reader *r)
{
	size_t at = r->resume->at;
	struct slice unused;
	while (r->resume->left) {
		enum parse_result result = read_bulk(r, &at, &unused);
		if (result != PARSE_OK) return result;
		r->resume->at = at;
		r->resume->left--;
	}
	return PARSE_OK;
}

static enum parse_result read_array(struct request_reader *r, size_t start)
{
	struct parser *p = r->p;
	size_t at = start;
	uint64_t count = 0;
	if (r->resume->at) {
		r->resume->need = 0;
		enum parse_result result = skim(r);
		if (result != PARSE_OK) return result;
	}
	enum parse_result result = read_count(r, &at, &count);
	/* Room is made for what is there, not for what is announced. */
	for (uint64_t i = 0; result == PARSE_OK && i < count; i++) {
		if (i >= p->argv_cap) parser_argv(p, (uint32_t)i + 1);
		size_t begin = at;
		result = read_bulk(r, &at, &p->argv[i]);
		if (result != PARSE_NEED) continue;
		r->resume->at = begin;
		r->resume->left = count - i;
	}
	if (result != PARSE_OK) return result;
	r->cmd->argv = p->argv;
	r->cmd->argc = (uint32_t)count;
	r->cmd->consumed = at;
	r->cmd->head = (struct slice){ r->data + start, at - start };
	return PARSE_OK;
}

/* Empty lines between requests mean nothing: people press return, and masters ping so. */
static size_t skip_blank_lines(const char *data, size_t n)
{
	size_t begin = 0;
	for (size_t i = 0; i < n && resp_is_blank(data[i]); i++)
		if (data[i] == '\n') begin = i + 1;
	return begin;
}

/* Whatever it is: inline commands, incomplete requests, and all that can be wrong with one. */
static __attribute__((noinline)) enum parse_result
parse_any(struct parser *p, const struct codec_limits *limits, const char *data, size_t n,
	  struct parse_resume *resume, struct command *cmd)
{
	struct request_reader r = { p, limits, data, n, resume, cmd };
	size_t start = 0;
	if (n && data[0] != '*') start = skip_blank_lines(data, n);
	if (start > RESP_INLINE_MAX) return resp_fatal(p, cmd, "too big inline request");
	if (start == n) return PARSE_NEED;
	if (data[start] == '*') return read_array(&r, start);
	return resp_parse_inline(p, limits, data, start, n, cmd);
}

/* --- what nearly every call is given: a whole request, and nothing to say against it ------- */

/* A header's number behind its type byte at p; returns what follows it, NULL for anything else. */
static inline const char *good_number(const char *p, const char *end, uint64_t *value_out)
{
	size_t at = resp_short_number(p, (size_t)(end - p), value_out);
	if (at == 0 && header_number(p, (size_t)(end - p), &at, value_out) != PARSE_OK) return NULL;
	return p + at;
}

/* False: parse_any() is to say what it is. Most requests are small, so that looking again costs
 * little; what is large and comes in pieces is never looked at here but the first time. */
static inline bool read_good(struct parser *p, const struct codec_limits *limits, const char *data,
			     size_t n, struct command *cmd)
{
	const char *end =
	    data + (n < limits->request_max_bytes ? n : (size_t)limits->request_max_bytes);
	uint64_t count, len;
	if (data == end || *data != '*') return false;
	const char *at = good_number(data + 1, end, &count);
	if (!at || count == 0 || count > limits->args_max || count > RESP_MULTIBULK_MAX)
		return false;
	struct slice *argv = p->argv;
	for (uint32_t i = 0; i < count; i++) {
		if (at == end || *at != '$') return false;
		const char *text = good_number(at + 1, end, &len);
		if (!text || len > limits->value_max_bytes || (size_t)(end - text) < len + 2)
			return false;
		if (text[len] != '\r' || text[len + 1] != '\n') return false;
		if (i == p->argv_cap) argv = parser_argv(p, i + 1);
		argv[i] = (struct slice){ text, len };
		at = text + len + 2;
	}
	cmd->argv = argv;
	cmd->argc = (uint32_t)count;
	cmd->consumed = (size_t)(at - data);
	cmd->head = (struct slice){ data, cmd->consumed };
	return true;
}

enum parse_result resp_parse_request(struct parser *p, const struct codec_limits *limits,
				     const char *data, size_t n, struct parse_resume *resume,
				     struct command *cmd, size_t *skip_out)
{
	(void)skip_out; /* what is too large cannot be skipped in sync: redis closes as well */
	zero_in_pieces(cmd, sizeof(*cmd));
	scratch_clear(&p->tmp);
	enum parse_result result = PARSE_OK;
	if (resume->at || !read_good(p, limits, data, n, cmd))
		result = parse_any(p, limits, data, n, resume, cmd);
	return result == PARSE_OK ? resp_resolve(p, limits, cmd) : result;
}

static const struct op_info *resp_op(uint32_t id)
{
	return &resp_command_at(id)->op;
}

static const struct op_info *hello(const struct pool_spec *pool, struct scratch *out)
{
	bool auth = pool->auth_password != NULL;
	resp_put_head(out, '*', auth ? 5 : 2);
	resp_put_bulk(out, SLICE("HELLO"));
	resp_put_bulk(out, SLICE("3"));
	if (auth) {
		resp_put_bulk(out, SLICE("AUTH"));
		resp_put_bulk(out, pool->auth_user ? slice_of(pool->auth_user) : SLICE("default"));
		resp_put_bulk(out, slice_of(pool->auth_password));
	}
	return resp_op(RESP_HELLO);
}

static const struct op_info *auth(const struct pool_spec *pool, struct scratch *out)
{
	resp_put_head(out, '*', pool->auth_user ? 3 : 2);
	resp_put_bulk(out, SLICE("AUTH"));
	if (pool->auth_user) resp_put_bulk(out, slice_of(pool->auth_user));
	resp_put_bulk(out, slice_of(pool->auth_password));
	return resp_op(RESP_AUTH);
}

const struct op_info *resp_put_select(struct scratch *out, uint32_t database)
{
	struct scratch digits = { 0 };
	scratch_put_u64(&digits, database);
	resp_put_head(out, '*', 2);
	resp_put_bulk(out, SLICE("SELECT"));
	resp_put_bulk(out, scratch_slice(&digits));
	scratch_fini(&digits);
	return resp_op(RESP_SELECT);
}

static const struct op_info *set_name(const char *name, struct scratch *out)
{
	resp_put_head(out, '*', 3);
	resp_put_bulk(out, SLICE("CLIENT"));
	resp_put_bulk(out, SLICE("SETNAME"));
	resp_put_bulk(out, slice_of(name));
	return resp_op(RESP_SETNAME);
}

/* AUTH must come before SELECT: the other way round SELECT fails, and data would go to database 0.
 * HELLO carries the password itself. */
static const struct op_info *resp_handshake(const struct pool_spec *pool, const char *name,
					    uint8_t resp, uint32_t n, struct scratch *out)
{
	bool first = resp == 3 || pool->auth_password;
	if (n == 0 && first) return resp == 3 ? hello(pool, out) : auth(pool, out);
	n -= first;
	if (n == 0 && name) return set_name(name, out);
	if (n == (name != NULL) && pool->redis_db != 0) return resp_put_select(out, pool->redis_db);
	return NULL;
}

void resp_put_get_in_database(struct scratch *out, struct slice key, uint32_t database)
{
	struct scratch digits = { 0 };
	scratch_put_u64(&digits, database);
	resp_put_command(out, RESP_WORDS(SLICE("EVAL"), slice_of(lua_get_in_database), SLICE("1"),
					 key, scratch_slice(&digits)));
	scratch_fini(&digits);
}

const struct op_info *resp_put_no_touch(struct scratch *out)
{
	resp_put_head(out, '*', 3);
	resp_put_bulk(out, SLICE("CLIENT"));
	resp_put_bulk(out, SLICE("NO-TOUCH"));
	resp_put_bulk(out, SLICE("ON"));
	return resp_op(RESP_NO_TOUCH);
}

const struct op_info *resp_put_own_id(struct scratch *out)
{
	resp_put_head(out, '*', 2);
	resp_put_bulk(out, SLICE("CLIENT"));
	resp_put_bulk(out, SLICE("ID"));
	return resp_op(RESP_OWN_ID);
}

const struct op_info *resp_put_kill_id(struct scratch *out, uint64_t id)
{
	struct scratch digits = { 0 };
	scratch_put_u64(&digits, id);
	resp_put_head(out, '*', 4);
	resp_put_bulk(out, SLICE("CLIENT"));
	resp_put_bulk(out, SLICE("KILL"));
	resp_put_bulk(out, SLICE("ID"));
	resp_put_bulk(out, scratch_slice(&digits));
	scratch_fini(&digits);
	return resp_op(RESP_KILL_ID);
}

const struct op_info *resp_put_get_label(struct scratch *out)
{
	resp_put_head(out, '*', 2);
	resp_put_bulk(out, SLICE("GET"));
	resp_put_bulk(out, SLICE(REDIS_LABEL_KEY));
	return resp_op(RESP_LABEL);
}

static const struct op_info *resp_probe(struct scratch *out)
{
	resp_put_head(out, '*', 1);
	resp_put_bulk(out, SLICE("PING"));
	return resp_op(RESP_PING);
}

enum op_group resp_group_of(const struct op_info *info)
{
	switch (info->id) {
	case RESP_DEL:
	case RESP_UNLINK: return OP_DELETE_LIKE;
	case RESP_INCR:
	case RESP_INCRBY:
	case RESP_INCRBYFLOAT:
	case RESP_INCREX:
	case RESP_DECR:
	case RESP_DECRBY: return OP_ARITHMETIC_LIKE;
	default:
		return info->access == OP_READ	  ? OP_GET_LIKE
		       : info->access == OP_WRITE ? OP_UPDATE_LIKE
						  : OP_NO_GROUP;
	}
}

const struct codec codec_resp = {
	.protocol = PROTOCOL_REDIS,
	.name = "redis",
	.op_count = RESP_COUNT,
	.op = resp_op,
	.parse_request = resp_parse_request,
	.encode_part = resp_encode_part,
	.parse_reply = resp_parse_reply,
	.merge = resp_merge,
	.encode_failure = resp_encode_failure,
	.handshake = resp_handshake,
	.group = resp_group_of,
	.put_empty = resp_put_empty,
	.is_servers_fault = resp_is_servers_fault,
	.probe = resp_probe,
};

/* --- requests as a human types them -------------------------------------------------------- */

/* SET greeting "hello world".
 *
 * Words are split as redis splits them and written to parser->tmp as an array, so that servers
 * only ever see arrays. */

static char unescape(char c)
{
	static const char from[] = "nrtba", to[] = "\n\r\t\b\a";
	const char *at = c ? strchr(from, c) : NULL;
	return at ? to[at - from] : c;
}

/* A quoted run at *at; bytes go to out[*n..]. False: it does not end, or a word goes on directly
 * behind the closing quote. */
static bool read_quoted(struct slice line, size_t *at, char *out, size_t *n)
{
	char quote = line.p[*at];
	for (size_t i = *at + 1; i < line.n; i++) {
		char c = line.p[i];
		if (c == quote) {
			*at = i + 1;
			return i + 1 == line.n || resp_is_blank(line.p[i + 1]);
		}
		if (c == '\\' && i + 1 < line.n) {
			char next = line.p[i + 1];
			if (quote == '"' && next == 'x' && i + 3 < line.n &&
			    hex_decode((struct slice){ line.p + i + 2, 2 }, &c)) {
				i += 3;
			} else if (quote == '"') {
				c = unescape(next);
				i++;
			} else if (next == '\'') {
				c = next;
				i++;
			}
		}
		out[(*n)++] = c;
	}
	return false;
}

/* Split into p->argv, the decoded bytes into `out`, which has room for the whole line. */
static bool split_words(struct parser *p, struct slice line, char *out, uint32_t *count_out)
{
	uint32_t count = 0;
	size_t n = 0;
	for (size_t i = 0;; count++) {
		while (i < line.n && resp_is_blank(line.p[i])) i++;
		if (i == line.n) break;
		size_t begin = n;
		while (i < line.n && !resp_is_blank(line.p[i])) {
			if (line.p[i] == '"' || line.p[i] == '\'') {
				if (!read_quoted(line, &i, out, &n)) return false;
			} else {
				out[n++] = line.p[i++];
			}
		}
		parser_argv(p, count + 1)[count] = (struct slice){ out + begin, n - begin };
	}
	*count_out = count;
	return true;
}

/* Write the words as an array at the end of p->tmp and point argv at them there. */
static struct slice encode_words(struct parser *p, uint32_t count)
{
	struct scratch *tmp = &p->tmp;
	size_t begin = tmp->n;
	resp_put_head(tmp, '*', count);
	for (uint32_t i = 0; i < count; i++) {
		resp_put_bulk(tmp, p->argv[i]);
		p->argv[i].p = tmp->p + tmp->n - 2 - p->argv[i].n;
	}
	return (struct slice){ tmp->p + begin, tmp->n - begin };
}

/* A browser, or a page that makes a browser talk to us: what follows would be read as commands. */
static bool is_http(const struct slice *argv, uint32_t argc)
{
	if (resp_is(argv[0], "post") || resp_is(argv[0], "host:")) return true;
	return argc >= 3 && argv[2].n >= 5 && strncasecmp(argv[2].p, "http/", 5) == 0;
}

/* Bytes that no line begins with, but other protocols do: TLS, memcached's binary one. Those
 * would wait for ever for an answer. */
static bool is_foreign(char c)
{
	return (c > 0 && c < ' ' && !resp_is_blank(c)) || c == 0 || c & 0x80 || c == 0x7f;
}

enum parse_result resp_parse_inline(struct parser *p, const struct codec_limits *limits,
				    const char *data, size_t at, size_t n, struct command *cmd)
{
	if (is_foreign(data[at])) return resp_fatal(p, cmd, "this is not RESP");
	size_t most = n - at < RESP_INLINE_MAX ? n - at : RESP_INLINE_MAX;
	const char *end = memchr(data + at, '\n', most);
	if (!end && most < RESP_INLINE_MAX) return PARSE_NEED;
	if (!end) return resp_fatal(p, cmd, "too big inline request");
	struct slice line = { data + at, (size_t)(end - (data + at)) };
	cmd->consumed = (size_t)(end + 1 - data);
	if (line.n && line.p[line.n - 1] == '\r') line.n--;
	if (memchr(line.p, 0, line.n)) return resp_fatal(p, cmd, "NUL in inline request");
	/* Decoded words, then the array: a word of one byte grows by "$1\r\n" and "\r\n". Nothing
	 * may move once argv points at it, so an error must fit behind as well. */
	char *words = scratch_reserve(&p->tmp, line.n + 7 * (line.n + 2) + 32 + RESP_ERROR_MAX);
	uint32_t count = 0;
	if (!split_words(p, line, words, &count))
		return resp_fatal(p, cmd, "unbalanced quotes in request");
	p->tmp.n = line.n;
	if (count > limits->args_max) return resp_fatal(p, cmd, "invalid multibulk length");
	if (count && is_http(p->argv, count)) return resp_fatal(p, cmd, "this is not HTTP");
	cmd->head = encode_words(p, count);
	cmd->argv = p->argv;
	cmd->argc = count;
	return PARSE_OK;
}

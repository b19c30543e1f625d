/* codec_resp_reply.c - replies, RESP2 and RESP3.
 *
 * A reply is walked value by value with a stack of how many values each level still wants. The
 * stack is kept in reply_resume, so a reply that comes in many pieces is walked once.
 */
#include <pthread.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/proto/redis/codec_resp.h"

/* One value, or the head of one that holds others. */
struct item {
	size_t end;	   /* where it ends                                  */
	uint64_t children; /* values that follow inside                      */
	uint8_t type;	   /* enum resp_reply; 0: an error or an attribute   */
	bool error;
	bool attribute; /* belongs to the value behind it                    */
};

/* What is known of a value that is not all here. */
struct unfinished {
	size_t need; /* bytes that the reply has at least; 0: not known   */
	size_t seen; /* no end of its line was found before this offset   */
};

/* More than this is no server's reply: it bounds cursors and sums. */
enum { REPLY_BYTES_MAX = INT32_MAX };

static const struct slice one_element = SLICE("*1\r\n"); /* the head of such an array */

static inline bool is_digit(char c)
{
	return (unsigned)(c - '0') < 10;
}

/* "-12345": digits in canonical form, at most 19. */
static bool is_integer(struct slice s)
{
	if (s.n && s.p[0] == '-') s = (struct slice){ s.p + 1, s.n - 1 };
	if (s.n == 0 || s.n > 19 || (s.p[0] == '0' && s.n > 1)) return false;
	for (size_t i = 0; i < s.n; i++)
		if (!is_digit(s.p[i])) return false;
	return true;
}

/* 1.5e-7, inf, -inf, nan. Clients parse it; here only its bytes matter. */
static bool is_double(struct slice s)
{
	for (size_t i = 0; i < s.n; i++)
		if (!s.p[i] || !strchr("0123456789+-.eEinfa", s.p[i])) return false;
	return s.n > 0;
}

static bool is_boolean(struct slice s)
{
	return s.n == 1 && (s.p[0] == 't' || s.p[0] == 'f');
}

/* The line behind the type byte at data[at]. A script may return a status of any length, so what
 * was searched in vain is not searched again. */
static enum parse_result read_line(const char *data, size_t n, size_t at, struct unfinished *u,
				   struct slice *line_out, size_t *end_out)
{
	size_t begin = at + 1, from = u->seen > begin ? u->seen : begin;
	const char *cr = memchr(data + from, '\r', n - from);
	size_t end = cr ? (size_t)(cr - data) : n;
	if (memchr(data + from, '\n', end - from)) return PARSE_FATAL;
	u->seen = end;
	if (!cr || end + 1 == n) return n > REPLY_BYTES_MAX ? PARSE_FATAL : PARSE_NEED;
	if (cr[1] != '\n') return PARSE_FATAL;
	*line_out = (struct slice){ data + begin, end - begin };
	*end_out = end + 2;
	return PARSE_OK;
}

/* The length or count behind the type byte. -1 is told as UINT64_MAX. */
static inline enum parse_result read_length(const char *data, size_t n, size_t at,
					    uint64_t *value_out, size_t *end_out)
{
	size_t i = at + 1;
	bool nil = i < n && data[i] == '-';
	if (nil) i++;
	size_t begin = i;
	uint64_t v = 0;
	while (i < n && is_digit(data[i])) {
		if (i - begin >= 10 || (v == 0 && i > begin)) return PARSE_FATAL;
		v = v * 10 + (unsigned)(data[i++] - '0');
	}
	if (nil && i > begin && v != 1) return PARSE_FATAL;
	if (i == n) return PARSE_NEED;
	if (i == begin || data[i] != '\r' || v > REPLY_BYTES_MAX) return PARSE_FATAL;
	if (i + 1 == n) return PARSE_NEED;
	if (data[i + 1] != '\n') return PARSE_FATAL;
	*value_out = nil ? UINT64_MAX : v;
	*end_out = i + 2;
	return PARSE_OK;
}

/* $3\r\nabc\r\n and its kin = and ! */
static enum parse_result read_bulk(const char *data, size_t n, size_t at, struct item *item,
				   struct unfinished *u)
{
	uint64_t len;
	size_t i;
	char type = data[at];
	enum parse_result r = read_length(data, n, at, &len, &i);
	if (r != PARSE_OK) return r;
	item->type = type == '!' ? 0 : REPLY_T_BULK;
	item->error = type == '!';
	item->end = i;
	if (len == UINT64_MAX) {
		item->type = REPLY_T_NIL;
		return type == '$' ? PARSE_OK : PARSE_FATAL;
	}
	/* "txt:" stands before the text proper */
	if (type == '=' && (len < 4 || (n > i + 3 && data[i + 3] != ':'))) return PARSE_FATAL;
	if (i + len < n && data[i + len] != '\r') return PARSE_FATAL;
	if (i + len + 2 > n) {
		u->need = i + len + 2;
		return PARSE_NEED;
	}
	if (data[i + len + 1] != '\n') return PARSE_FATAL;
	item->end = i + len + 2;
	return PARSE_OK;
}

static enum parse_result read_aggregate(const char *data, size_t n, size_t at, struct item *item)
{
	char type = data[at];
	uint64_t count;
	enum parse_result r = read_length(data, n, at, &count, &item->end);
	if (r != PARSE_OK) return r;
	item->type = REPLY_T_MANY;
	if (count == UINT64_MAX) {
		item->type = REPLY_T_NIL;
		return type == '*' ? PARSE_OK : PARSE_FATAL;
	}
	item->attribute = type == '|';
	if (item->attribute) item->type = 0;
	item->children = type == '%' || type == '|' ? count * 2 : count;
	return PARSE_OK;
}

static enum parse_result read_simple(const char *data, size_t n, size_t at, struct item *item,
				     struct unfinished *u)
{
	struct slice line;
	enum parse_result r = read_line(data, n, at, u, &line, &item->end);
	if (r != PARSE_OK) return r;
	bool good = true;
	item->type = REPLY_T_NUM;
	switch (data[at]) {
	case '+': item->type = REPLY_T_STATUS; break;
	case '-':
		item->type = 0;
		item->error = true;
		break;
	case ':':
		item->type = REPLY_T_INT;
		good = is_integer(line);
		break;
	case '_':
		item->type = REPLY_T_NIL;
		good = line.n == 0;
		break;
	case ',': good = is_double(line); break;
	case '#': good = is_boolean(line); break;
	case '(': break; /* a script may return any text as a big number */
	}
	return good ? PARSE_OK : PARSE_FATAL;
}

/* Most values: "$3\r\nabc\r\n", complete and of at most 99 bytes. False: any other is left to
 * read_bulk(). */
static inline bool read_short_bulk(const char *data, size_t n, size_t at, struct item *item)
{
	uint64_t len;
	if (data[at] != '$') return false;
	size_t took = resp_short_number(data + at + 1, n - at - 1, &len);
	if (took == 0) return false;
	size_t end = at + 1 + took + len;
	if (n < end + 2 || data[end] != '\r' || data[end + 1] != '\n') return false;
	item->type = REPLY_T_BULK;
	item->end = end + 2;
	return true;
}

/* Pushes ('>') are FATAL as any unknown type: nobody subscribes on a connection that is shared. */
static inline enum parse_result read_item(const char *data, size_t n, size_t at, struct item *item,
					  struct unfinished *u)
{
	*item = (struct item){ 0 };
	if (at >= n) return PARSE_NEED;
	if (read_short_bulk(data, n, at, item)) return PARSE_OK;
	switch (data[at]) {
	case '$':
	case '=':
	case '!': return read_bulk(data, n, at, item, u);
	case '*':
	case '~':
	case '%':
	case '|': return read_aggregate(data, n, at, item);
	case '+':
	case '-':
	case ':':
	case '_':
	case ',':
	case '#':
	case '(': return read_simple(data, n, at, item, u);
	}
	return PARSE_FATAL;
}

/* Push a level. What lies deeper than we tell apart is counted with the deepest level: all of it
 * has to be passed before that level ends, whatever its structure. */
static void descend(struct reply_resume *resume, uint64_t children)
{
	if (children == 0) return;
	if (resume->depth == REPLY_DEPTH_MAX) resume->left[REPLY_DEPTH_MAX - 1] += children;
	else resume->left[resume->depth++] = children;
}

/* Note where an element of the reply ends. Only for arrays of plain values: others are not merged
 * by it. */
static inline void tell_end(struct value_ends *ends, const struct item *item)
{
	if (item->children || item->attribute || ends->told >= ends->count)
		ends->told = ENDS_UNCLEAR;
	else ends->at[ends->told++] = (uint32_t)item->end;
}

/* Walk on to the end of the value that *resume is in. base.left counts the values found directly
 * inside it. *top is set when its head is passed in this call. */
static enum parse_result walk(const char *data, size_t n, struct reply_resume *resume,
			      struct item *top)
{
	size_t at = resume->base.at;
	enum parse_result r = PARSE_OK;
	struct unfinished u = { .seen = resume->seen };
	while (resume->depth) {
		struct item item;
		uint64_t *left = &resume->left[resume->depth - 1];
		if (*left == 0) {
			resume->depth--;
			continue;
		}
		r = read_item(data, n, at, &item, &u);
		if (r != PARSE_OK) break;
		at = item.end;
		if (resume->depth == 1) {
			resume->base.left = 0; /* what an attribute in front may have counted */
			*top = item;
			if (item.attribute && resume->ends) resume->ends->told = ENDS_UNCLEAR;
		} else if (resume->depth == 2) {
			resume->base.left += item.type && item.type != REPLY_T_NIL;
			if (resume->ends) tell_end(resume->ends, &item);
		}
		/* An attribute is no value of its own: the level wants as many as before. */
		if (!item.attribute) --*left;
		descend(resume, item.children);
	}
	resume->base.at = at;
	resume->base.need = u.need;
	resume->seen = u.seen;
	return r;
}

/* Most replies are one complete value without others inside. False: any other is left to
 * walk_one(). */
static inline bool read_lone(const char *data, size_t n, struct reply_resume *resume,
			     struct item *top)
{
	struct unfinished ignored = { 0, resume->seen };
	if (resume->depth || read_item(data, n, 0, top, &ignored) != PARSE_OK || top->children ||
	    top->attribute)
		return false;
	resume->base.at = top->end;
	return true;
}

/* `values` of them, one behind the other. */
static enum parse_result walk_some(const char *data, size_t n, struct reply_resume *resume,
				   uint64_t values, struct item *top)
{
	if (resume->depth == 0) {
		resume->depth = 1;
		resume->left[0] = values;
	}
	return walk(data, n, resume, top);
}

static enum parse_result walk_one(const char *data, size_t n, struct reply_resume *resume,
				  struct item *top)
{
	return walk_some(data, n, resume, 1, top);
}

struct slice resp_value(const char *data, size_t n)
{
	struct item top;
	struct unfinished ignored = { 0 };
	if (read_item(data, n, 0, &top, &ignored) == PARSE_OK && !top.attribute && !top.children)
		return (struct slice){ data, top.end };
	struct reply_resume resume = { 0 };
	if (walk_one(data, n, &resume, &top) != PARSE_OK) return (struct slice){ data, 0 };
	return (struct slice){ data, resume.base.at };
}

size_t resp_skip_attributes(const char *data, size_t n)
{
	size_t at = 0;
	while (at < n && data[at] == '|') {
		struct item item;
		struct unfinished ignored = { 0 };
		if (read_item(data, n, at, &item, &ignored) != PARSE_OK) return n;
		at = item.end;
		for (uint64_t i = 0; i < item.children; i++) at += resp_value(data + at, n - at).n;
	}
	return at;
}

bool resp_array(struct slice reply, size_t *head_out, uint64_t *count_out)
{
	size_t at = resp_attribute_bytes(reply);
	struct item item;
	struct unfinished ignored = { 0 };
	if (at >= reply.n || reply.p[at] != '*') return false;
	if (read_item(reply.p, reply.n, at, &item, &ignored) != PARSE_OK) return false;
	*head_out = item.end;
	*count_out = item.children;
	return item.type == REPLY_T_MANY;
}

static bool starts_with(struct slice s, const char *word)
{
	size_t n = strlen(word);
	return s.n >= n && memcmp(s.p, word, n) == 0;
}

/* Errors that say that the server cannot serve, whatever it is asked. (One that refuses only writes
 * can still be read from.) */
static bool is_unhealthy(struct slice error)
{
	static const char *const words[] = {
		"LOADING ",
		"MASTERDOWN ",
		"CLUSTERDOWN ",
		"NOAUTH ",
		"WRONGPASS ",
		"DENIED ",
		"ERR max number of clients reached",
	};
	const char *line = error.p + 1;
	if (error.p[0] == '!') line = (const char *)memchr(error.p, '\n', error.n) + 1;
	struct slice text = { line, error.n - (size_t)(line - error.p) };
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (starts_with(text, words[i])) return true;
	return false;
}

/* Is the server a proxy, which says that it cannot reach its own server? */
static bool is_proxy_failure(struct slice error)
{
	static const enum err failures[] = {
		ERR_REFUSED,	 ERR_TIMEOUT, ERR_UNRESOLVED, ERR_CLOSED,   ERR_CONNECT,
		ERR_TLS,	 ERR_DESYNC,  ERR_UNFIT,      ERR_TKO,	    ERR_NO_SERVER,
		ERR_QUEUE_FULL,	 ERR_LATE,    ERR_NO_RESP3,   ERR_SHUTDOWN, ERR_NO_POOL,
		ERR_NO_PASSWORD, ERR_NO_DB,   ERR_LOADING,
	};
	const char *blank = memchr(error.p, ' ', error.n);
	if (!blank || !(starts_with(error, "-ERR ") || starts_with(error, "-TRYAGAIN ")))
		return false;
	const struct slice text = { blank + 1, error.n - (size_t)(blank + 1 - error.p) };
	for (size_t i = 0; i < sizeof(failures) / sizeof(failures[0]); i++)
		if (starts_with(text, err_text(failures[i]))) return true;
	return starts_with(text, "Dynomite: ");
}

bool resp_refuses_only_writes(struct slice error)
{
	return starts_with(error, "-READONLY ") || starts_with(error, "-OOM ") ||
	       starts_with(error, "-MISCONF ") || starts_with(error, "-NOREPLICAS ");
}

/* Also when it only cannot write. */
bool resp_is_servers_fault(struct slice error)
{
	if (resp_refuses_only_writes(error) || starts_with(error, "-BUSY ") ||
	    starts_with(error, "-MOVED "))
		return true;
	return error.n > 0 && (is_unhealthy(error) || is_proxy_failure(error));
}

/* Does this say that there is no such key, or that there was nothing to do? */
static bool is_miss(const struct resp_command *row, const struct item *top, struct slice reply)
{
	if (top->type == REPLY_T_NIL) return true;
	if (top->type == REPLY_T_MANY) return top->children == 0;
	if (row->op.merge == MERGE_SUM) return starts_with(reply, ":0");
	switch ((enum resp_miss)row->miss) {
	case MISS_ZERO: return starts_with(reply, ":0");
	case MISS_GONE: return starts_with(reply, ":-2");
	case MISS_UNTYPED: return starts_with(reply, "+none");
	case MISS_BLANK: return starts_with(reply, "$0");
	case MISS_NO:
	case MISS_NIL:
	case MISS_EMPTY:
	case MISS_NIL_ARRAY:
	case MISS_EACH:
	case MISS_MAX: break;
	}
	return false;
}

static void judge(const struct resp_command *row, const struct item *top, struct slice value,
		  uint64_t found, struct reply *out)
{
	if (top->error && row->flags & RESP_OPTIONAL) {
		out->kind = REPLY_MISS;
		return;
	}
	if (top->error) {
		out->kind = REPLY_ERROR;
		out->unhealthy = is_unhealthy(value);
		return;
	}
	int64_t sum = 1;
	if (row->op.merge == MERGE_ARRAY) sum = (int64_t)found;
	if (row->op.merge == MERGE_SUM && !resp_integer(value, &sum)) sum = 1;
	out->kind = sum == 0 || is_miss(row, top, value) ? REPLY_MISS : REPLY_HIT;
	if (out->kind == REPLY_HIT && row->op.access == OP_READ)
		out->hits = (uint32_t)(sum < 0 ? 0 : sum < UINT32_MAX ? sum : UINT32_MAX);
}

static enum parse_result parse_held(const char *data, size_t n, struct reply_resume *resume,
				    struct reply *reply_out)
{
	struct item top;
	enum parse_result r = walk_some(data, n, resume, 4, &top);
	if (r != PARSE_OK) return r;
	struct slice whole = { data, resume->base.at };
	if (!resp_held_is_legal(whole)) return PARSE_FATAL;
	struct resp_held held = resp_read_held(whole);
	*reply_out = (struct reply){ .n = whole.n, .kind = REPLY_HIT };
	if (held.present < 0) reply_out->kind = REPLY_ERROR;
	return PARSE_OK;
}

static enum parse_result parse_fenced(const char *data, size_t n, struct reply_resume *resume,
				      struct reply *reply_out)
{
	size_t end;
	if (n && !memchr("+-$", data[0], 3)) return PARSE_FATAL;
	if (resp_fenced(data, n, &resume->seen, &end) == 0) return PARSE_NEED;
	*reply_out = (struct reply){ .n = end, .kind = data[0] == '-' ? REPLY_ERROR : REPLY_HIT };
	return PARSE_OK;
}

/* One reply for each command of `sent`. A transaction is an error if its EXEC is one. Other
 * commands are only if the server is not fit, and says so to the first of them. */
static enum parse_result parse_several(bool is_transaction, struct slice sent, const char *data,
				       size_t n, struct reply_resume *resume,
				       struct reply *reply_out)
{
	struct item top;
	uint64_t values = resume->depth == 0 ? resp_count_commands(sent) : 0;
	enum parse_result r = walk_some(data, n, resume, values, &top);
	if (r != PARSE_OK) return r;
	const struct slice all = { data, resume->base.at };
	const struct slice result = is_transaction ? resp_exec_result(sent, all) : all;
	const bool is_unfit = resp_is_error(result) && is_unhealthy(result);
	const bool is_error = is_transaction ? resp_is_error(result) : is_unfit;
	*reply_out = (struct reply){ .n = all.n,
				     .kind = is_error ? REPLY_ERROR : REPLY_HIT,
				     .unhealthy = is_unfit };
	return PARSE_OK;
}

/* Most replies: OK, or one short value. False: it may be any other reply. */
static inline bool parse_usual(const struct op_info *info, const char *data, size_t n,
			       struct reply *out)
{
	static const struct slice ok = SLICE("+OK\r\n");
	struct item item = { .type = REPLY_T_STATUS, .end = ok.n };
	if (n < ok.n || (info->merge != MERGE_NONE && info->merge != MERGE_OK)) return false;
	if (memcmp(data, ok.p, ok.n) != 0 &&
	    (resp_command_of(info)->miss == MISS_BLANK || !read_short_bulk(data, n, 0, &item)))
		return false;
	if (!(info->shape & item.type)) return false;
	*out = (struct reply){ .n = item.end, .kind = REPLY_HIT, .hits = info->access == OP_READ };
	return true;
}

/* In a Redis Cluster, most parts of an MGET have one key. False: it may be any other reply. */
static inline bool parse_one_element(const char *data, size_t n, struct value_ends *ends,
				     struct reply *out)
{
	struct item item;
	struct unfinished ignored = { 0 };
	if (n <= one_element.n || memcmp(data, one_element.p, one_element.n) != 0) return false;
	if (!read_short_bulk(data, n, one_element.n, &item) &&
	    (read_item(data, n, one_element.n, &item, &ignored) != PARSE_OK ||
	     !(item.type & (REPLY_T_BULK | REPLY_T_NIL))))
		return false;
	const bool is_hit = item.type == REPLY_T_BULK;
	ends->at[0] = (uint32_t)item.end;
	ends->told = 1;
	ends->known = true;
	*out = (struct reply){ .n = item.end,
			       .kind = is_hit ? REPLY_HIT : REPLY_MISS,
			       .hits = is_hit };
	return true;
}

/* A reply that is legal RESP belongs to the oldest request, whatever its type: servers answer some
 * forms of a command with types that no table foresees, and that must not cost the others who share
 * the connection. Only the probe insists, as it finds out whether this is Redis at all. */
static __attribute__((noinline)) enum parse_result parse_any(const struct op_info *info,
							     struct slice sent, const char *data,
							     size_t n, struct reply_resume *resume,
							     struct reply *reply_out)
{
	const struct resp_command *row = resp_command_of(info);
	struct item top;
	if (resume->ends && resume->ends->count == 1 && info->id == RESP_MGET &&
	    resume->depth == 0 && parse_one_element(data, n, resume->ends, reply_out))
		return PARSE_OK;
	if (info->shape == REPLY_T_EXEC)
		return parse_several(true, sent, data, n, resume, reply_out);
	if (info->shape & REPLY_T_HELD)
		return info->shape == REPLY_T_SEVERAL
			   ? parse_several(false, sent, data, n, resume, reply_out)
		       : info->shape == REPLY_T_HELD ? parse_held(data, n, resume, reply_out)
						     : parse_fenced(data, n, resume, reply_out);
	if (!read_lone(data, n, resume, &top)) {
		top = (struct item){ 0 };
		enum parse_result r = walk_one(data, n, resume, &top);
		if (r != PARSE_OK) return r;
	}
	if (resume->ends) resume->ends->known = resume->ends->told == resume->ends->count;
	size_t end = resume->base.at, at = 0;
	struct unfinished ignored = { 0 };
	if (data[0] == '|') at = resp_skip_attributes(data, end);
	/* Not passed in this call: the reply came in pieces. */
	if (top.end == 0) read_item(data, end, at, &top, &ignored);
	struct slice value = { data + at, end - at };
	if (info->shape == REPLY_T_PONG && !top.error && !starts_with(value, "+PONG\r\n"))
		return PARSE_FATAL;
	*reply_out = (struct reply){ .n = end };
	judge(row, &top, value, resume->base.left, reply_out);
	return PARSE_OK;
}

/* parse_any() is not inline: a usual reply would pay for the registers that it needs. */
enum parse_result resp_parse_reply(const struct op_info *info, struct slice sent, const char *data,
				   size_t n, struct reply_resume *resume, struct reply *reply_out)
{
	if (parse_usual(info, data, n, reply_out)) return PARSE_OK;
	return parse_any(info, sent, data, n, resume, reply_out);
}

/* --- where the reply ends when it may hold line ends that are not its own ------------------ */

/* Redis quotes names from a library's code in its errors to FUNCTION LOAD and FUNCTION RESTORE,
 * line ends and all. Whoever writes the code could end the error early, and have the rest taken for
 * the replies to other clients. So a command that no server knows is sent behind: the error to it
 * quotes its name, which is a secret of this process. All before that error is the reply. (ECHO
 * would do, but the proxy's user may lack the permission; names are looked up before permissions.)
 */

enum { NAME_DIGITS = 40 }; /* digits, as some servers change the case of what they quote */

static char fence[] = "*1\r\n$40\r\n0123456789012345678901234567890123456789\r\n";
static const struct slice fence_name = { fence + sizeof(fence) - 3 - NAME_DIGITS, NAME_DIGITS };

static void make_name(void)
{
	unsigned char random[NAME_DIGITS];
	random_bytes(random, sizeof(random));
	for (size_t i = 0; i < NAME_DIGITS; i++)
		fence[sizeof(fence) - 3 - NAME_DIGITS + i] = (char)('0' + random[i] % 10);
}

struct slice resp_fence(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, make_name);
	return (struct slice){ fence, sizeof(fence) - 1 };
}

size_t resp_fenced(const char *data, size_t n, size_t *seen, size_t *end_out)
{
	size_t from = *seen > NAME_DIGITS ? *seen - NAME_DIGITS : 0;
	const char *name = memmem(data + from, n - from, fence_name.p, fence_name.n);
	*seen = name ? (size_t)(name - data) : n;
	if (!name) return 0;
	const char *end = memchr(name, '\n', n - (size_t)(name - data));
	const char *begin = memrchr(data, '\n', (size_t)(name - data));
	if (!end || !begin) return 0;
	*end_out = (size_t)(end - data) + 1;
	return (size_t)(begin - data) + 1;
}

/* --- requests taken apart, replies put together, failures told ----------------------------- */

/* --- one part of a request ----------------------------------------------------------------- */

static void encode_transaction(const struct command *cmd, const uint32_t *index, uint32_t count,
			       struct scratch *out)
{
	scratch_puts(out, resp_multi);
	for (uint32_t i = 0; i < count; i++)
		scratch_puts(out, cmd->argv[cmd->first_key + index[i] * cmd->key_step + 1]);
	scratch_puts(out, resp_exec);
}

/* Each part has its own number of keys, and all options. */
static __attribute__((noinline)) void
encode_msetex(const struct command *cmd, const uint32_t *index, uint32_t count, struct scratch *out)
{
	const uint32_t options_at = cmd->first_key + 2 * cmd->key_count;
	struct scratch digits = { 0 };
	scratch_put_u64(&digits, count);
	resp_put_head(out, '*', 2 + 2 * (uint64_t)count + (cmd->argc - options_at));
	resp_put_bulk(out, cmd->argv[0]);
	resp_put_bulk(out, scratch_slice(&digits));
	for (uint32_t i = 0; i < count; i++) {
		const struct slice *pair = &cmd->argv[cmd->first_key + 2 * index[i]];
		resp_put_bulk(out, pair[0]);
		resp_put_bulk(out, pair[1]);
	}
	for (uint32_t i = options_at; i < cmd->argc; i++) resp_put_bulk(out, cmd->argv[i]);
	scratch_fini(&digits);
}

void resp_encode_part(const struct command *cmd, const uint32_t *index, uint32_t count,
		      struct scratch *out)
{
	uint32_t step = cmd->key_step;
	if (cmd->info->id == RESP_TRANSACTION_PARTS) {
		encode_transaction(cmd, index, count, out);
		return;
	}
	if (cmd->info->id == RESP_MSETEX) {
		encode_msetex(cmd, index, count, out);
		return;
	}
	resp_put_head(out, '*', 1 + (uint64_t)count * step);
	/* A part of the request is not longer than it. */
	char *begin = scratch_reserve(out, cmd->head.n), *p = begin;
	struct slice verb = resp_whole_argument(cmd->argv[0]);
	p = mempcpy(p, verb.p, verb.n);
	for (uint32_t i = 0; i < count; i++) {
		/* What belongs to a key stands right behind it: MSET's value. */
		const struct slice *key = &cmd->argv[cmd->first_key + index[i] * step];
		struct slice first = resp_whole_argument(key[0]);
		const char *end = key[step - 1].p + key[step - 1].n + 2;
		p = mempcpy(p, first.p, (size_t)(end - first.p));
	}
	out->n += (size_t)(p - begin);
}

/* --- failures ------------------------------------------------------------------------------ */

static const char *const miss_texts[MISS_MAX] = {
	[MISS_NIL] = "$-1\r\n",	      [MISS_ZERO] = ":0\r\n",	   [MISS_GONE] = ":-2\r\n",
	[MISS_UNTYPED] = "+none\r\n", [MISS_BLANK] = "$0\r\n\r\n", [MISS_EMPTY] = "*0\r\n",
	[MISS_NIL_ARRAY] = "*-1\r\n", [MISS_EACH] = "$-1\r\n",
};

/* May a miss be sent instead of this error (on_error: miss)? Not if the request itself is at fault,
 * or if the key may exist. */
static bool may_miss(enum err e)
{
	return e != ERR_CROSS_SLOT && e != ERR_REPLY_TOO_LARGE && e != ERR_INVALID &&
	       e != ERR_MOVING && e != ERR_SLOT_MOVING && e != ERR_FENCED && e != ERR_STALE &&
	       e != ERR_OLD_RING && e != ERR_SPLITTING && !err_is_unconfirmed(e);
}

/* phpredis returns false for -ERR, as it does for a missing key. It throws for any other code, as
 * it does if a plain server is down. */
static const char *error_code(enum err e, enum on_server_error on_error)
{
	static const char *const codes[ERR_MAX] = {
		[ERR_CROSS_SLOT] = "CROSSSLOT", [ERR_NOAUTH] = "NOAUTH",
		[ERR_WRONGPASS] = "WRONGPASS",	[ERR_MOVING] = "TRYAGAIN",
		[ERR_FENCED] = "TRYAGAIN",	[ERR_STALE] = "TRYAGAIN",
		[ERR_OLD_RING] = "TRYAGAIN",	[ERR_INVALID] = "ERR",
		[ERR_DB_RANGE] = "ERR",		[ERR_DB_DENIED] = "ERR"
	};
	if (err_is_not_run(e)) return "TRYAGAIN";
	if (err_is_unconfirmed(e)) return "UNCONFIRMED";
	if (codes[e]) return codes[e];
	return on_error == ON_ERROR_ERR ? "ERR" : "UNAVAILABLE";
}

/* A key that is being moved may exist, so its error is not a miss either. */
static bool part_may_miss(const struct merge_part *part)
{
	struct slice tryagain = SLICE("-TRYAGAIN ");
	if (part->err) return may_miss(part->err);
	return part->reply.n < tryagain.n || memcmp(part->reply.p, tryagain.p, tryagain.n) != 0;
}

static void put_failure(enum err e, const char *server, enum on_server_error on_error,
			struct scratch *out)
{
	const char *code = error_code(e, on_error);
	/* The text of ERR_UNCONFIRMED is fixed, so that applications can compare it. */
	if (server && e != ERR_UNCONFIRMED)
		scratch_printf(out, "-%s %s (server %s)\r\n", code, err_text(e), server);
	else scratch_printf(out, "-%s %s\r\n", code, err_text(e));
}

void resp_encode_failure(const struct op_info *info, enum err e, const char *server,
			 enum on_server_error on_error, uint32_t key_count, struct scratch *out)
{
	const struct resp_command *row = resp_command_of(info);
	const char *miss = info->access == OP_READ && may_miss(e) ? miss_texts[row->miss] : NULL;
	if (on_error != ON_ERROR_MISS || !miss) {
		put_failure(e, server, on_error, out);
		return;
	}
	if (row->miss == MISS_EACH) resp_put_head(out, '*', key_count);
	uint32_t times = row->miss == MISS_EACH ? key_count : 1;
	for (uint32_t i = 0; i < times; i++) scratch_put(out, miss, strlen(miss));
}

bool resp_put_empty(const struct op_info *info, struct slice head, uint32_t key_count,
		    struct scratch *out)
{
	(void)head;
	const size_t before = out->n;
	if (resp_group_of(info) == OP_DELETE_LIKE) scratch_puts(out, SLICE(":0\r\n"));
	else resp_encode_failure(info, ERR_NO_SERVER, NULL, ON_ERROR_MISS, key_count, out);
	if (out->p[before] != '-') return true;
	out->n = before;
	return false;
}

/* --- replies put together ------------------------------------------------------------------ */

struct merger {
	const struct op_info *info;
	struct merge_part *parts;
	uint32_t part_count;
	enum on_server_error on_error;
	struct merge_sink *sink;
	struct scratch tmp;
};

static bool has_failed(const struct merge_part *part)
{
	return part->err != ERR_NONE || resp_is_error(part->reply);
}

static void emit(struct merger *m, int part, struct slice bytes)
{
	if (bytes.n) merge_put(m->sink, part, bytes);
}

static void emit_tmp(struct merger *m)
{
	emit(m, -1, scratch_slice(&m->tmp));
	scratch_clear(&m->tmp);
}

/* An error with blanks for the line ends in it, as Redis writes all but those of libraries. */
static void put_one_line(struct slice error, struct scratch *out)
{
	char *p = scratch_reserve(out, error.n);
	for (size_t i = 0; i < error.n - 2; i++)
		p[i] = error.p[i] == '\r' || error.p[i] == '\n' ? ' ' : error.p[i];
	memcpy(p + error.n - 2, "\r\n", 2);
	out->n += error.n;
}

/* Why a part failed, as a whole error reply: the server's words or ours. */
static void emit_error(struct merger *m, uint32_t i)
{
	const struct merge_part *part = &m->parts[i];
	if (part->err == ERR_NONE && m->info->shape != REPLY_T_FENCED) {
		emit(m, (int)i, part->reply);
		return;
	}
	if (part->err == ERR_NONE) put_one_line(part->reply, &m->tmp);
	else put_failure(part->err, part->server, m->on_error, &m->tmp);
	emit_tmp(m);
}

/* The first part that failed, or part_count. */
static uint32_t first_failed(const struct merger *m)
{
	uint32_t i = 0;
	while (i < m->part_count && !has_failed(&m->parts[i])) i++;
	return i;
}

static enum reply_kind fail(struct merger *m, uint32_t part)
{
	emit_error(m, part);
	return REPLY_ERROR;
}

/* What no server should have said. */
static enum reply_kind desync(struct merger *m, uint32_t part)
{
	m->parts[part].err = ERR_DESYNC;
	return fail(m, part);
}

/* The next element of an array. cursor[0] is its offset, cursor[1] the number of elements from it
 * on. */
static struct slice next_element(struct merge_part *part)
{
	if (part->cursor[1] == 0) return (struct slice){ 0 };
	part->cursor[1]--;
	struct slice v =
	    resp_value(part->reply.p + part->cursor[0], part->reply.n - part->cursor[0]);
	part->cursor[0] += (uint32_t)v.n;
	return v;
}

/* Where each element ends, of a reply that no connection brought or that is not plain. */
static void measure(struct merge_part *part, size_t at, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		at += resp_value(part->reply.p + at, part->reply.n - at).n;
		part->ends.at[i] = (uint32_t)at;
	}
}

/* The element for the next key of the part. cursor[0] is its offset, cursor[1] counts the keys. */
static inline struct slice next_key_element(struct merge_part *part)
{
	uint32_t begin = part->cursor[0], end = part->ends.at[part->cursor[1]++];
	part->cursor[0] = end;
	return (struct slice){ part->reply.p + begin, end - begin };
}

/* An array of as many elements as this part has keys? Else the part has failed: its elements
 * could belong to other keys. */
static void open_array_part(struct merge_part *part, uint32_t keys)
{
	size_t head = one_element.n;
	uint64_t count = 1;
	part->cursor[1] = 0;
	if (has_failed(part)) return;
	if ((!slice_begins(part->reply, one_element) && !resp_array(part->reply, &head, &count)) ||
	    count != keys) {
		part->err = ERR_DESYNC;
		return;
	}
	part->cursor[0] = (uint32_t)head;
	if (!part->ends.known) measure(part, head, keys);
}

static void open_array_parts(struct merger *m, const uint16_t *part_of_key, uint32_t key_count)
{
	for (uint32_t i = 0; i < m->part_count; i++) m->parts[i].cursor[1] = 0;
	for (uint32_t k = 0; k < key_count; k++) m->parts[part_of_key[k]].cursor[1]++;
	for (uint32_t i = 0; i < m->part_count; i++)
		open_array_part(&m->parts[i], m->parts[i].cursor[1]);
}

/* MGET. When a part fails, the whole command does: Redis never has errors inside this list, and
 * clients would take them for values, or for keys that are not there. */
static enum reply_kind merge_array(struct merger *m, const uint16_t *part_of_key,
				   uint32_t key_count)
{
	bool miss = m->on_error == ON_ERROR_MISS && m->info->access == OP_READ;
	bool found = false;
	open_array_parts(m, part_of_key, key_count);
	bool any_failed = false;
	for (uint32_t i = 0; i < m->part_count; i++) {
		if (!has_failed(&m->parts[i])) continue;
		if (!miss || !part_may_miss(&m->parts[i])) return fail(m, i);
		any_failed = true;
	}

	resp_put_head(&m->tmp, '*', key_count);
	emit_tmp(m);
	struct slice run = { 0 }; /* elements of one part that lie side by side */
	uint32_t run_part = 0;
	for (uint32_t k = 0; k < key_count; k++) {
		uint32_t i = part_of_key[k];
		bool failed = any_failed && has_failed(&m->parts[i]);
		if (run.n && (i != run_part || failed)) {
			emit(m, (int)run_part, run);
			run = (struct slice){ 0 };
		}
		if (failed) {
			emit(m, -1, SLICE("$-1\r\n"));
			continue;
		}
		struct slice v = next_key_element(&m->parts[i]);
		found = found || !resp_is_nil(v);
		if (run.n == 0) run.p = v.p;
		run.n += v.n;
		run_part = i;
	}
	emit(m, (int)run_part, run);
	return found ? REPLY_HIT : REPLY_MISS;
}

/* What one server's part of a transaction brought: part->reply becomes the array or the error, and
 * cursor[] leads through the array. */
static void open_results(struct merge_part *part, uint32_t commands)
{
	size_t head = 0;
	uint64_t count;
	if (part->err) return;
	part->reply = resp_exec_result(part->sent, part->reply);
	if (resp_is_error(part->reply)) return;
	if (!resp_array(part->reply, &head, &count) || count != commands) part->err = ERR_DESYNC;
	part->cursor[0] = (uint32_t)head;
	part->cursor[1] = commands;
}

/* Each server has run its part as a transaction of its own. Where one did not, each command of that
 * part has failed, and the others have not. */
static enum reply_kind merge_results(struct merger *m, const uint16_t *part_of, uint32_t count)
{
	uint32_t failed = 0;
	for (uint32_t k = 0; k < count; k++) m->parts[part_of[k]].cursor[1]++;
	for (uint32_t i = 0; i < m->part_count; i++) {
		open_results(&m->parts[i], m->parts[i].cursor[1]);
		failed += has_failed(&m->parts[i]);
	}
	if (failed == m->part_count) return fail(m, 0);
	resp_put_head(&m->tmp, '*', count);
	emit_tmp(m);
	for (uint32_t k = 0; k < count; k++) {
		struct merge_part *part = &m->parts[part_of[k]];
		if (has_failed(part)) emit_error(m, part_of[k]);
		else emit(m, part_of[k], next_element(part));
	}
	return REPLY_HIT;
}

static enum reply_kind merge_total(struct merger *m, int64_t sum)
{
	scratch_printf(&m->tmp, ":%lld\r\n", (long long)sum);
	emit_tmp(m);
	return sum ? REPLY_HIT : REPLY_MISS;
}

static enum reply_kind merge_sum(struct merger *m, uint32_t key_count)
{
	/* With no keys (DBSIZE) a missing part would make a wrong total, not a miss. */
	bool miss = m->on_error == ON_ERROR_MISS && m->info->access == OP_READ && key_count;
	int64_t sum = 0;
	for (uint32_t i = 0; i < m->part_count; i++) {
		int64_t v;
		if (has_failed(&m->parts[i])) {
			if (!miss || !part_may_miss(&m->parts[i])) return fail(m, i);
		} else if (!resp_integer(m->parts[i].reply, &v) || ckd_add(&sum, sum, v)) {
			return desync(m, i);
		}
	}
	return merge_total(m, sum);
}

/* SCRIPT EXISTS: a script is there when every server has it. */
static enum reply_kind merge_all_have(struct merger *m)
{
	uint64_t count = 0;
	for (uint32_t i = 0; i < m->part_count; i++) {
		size_t head;
		uint64_t n;
		if (!resp_array(m->parts[i].reply, &head, &n) || (i > 0 && n != count))
			return desync(m, i);
		count = n;
		m->parts[i].cursor[0] = (uint32_t)head;
		m->parts[i].cursor[1] = (uint32_t)n;
	}
	resp_put_head(&m->tmp, '*', count);
	for (uint64_t k = 0; k < count; k++) {
		bool all = true;
		for (uint32_t i = 0; i < m->part_count; i++) {
			int64_t v;
			all &= resp_integer(next_element(&m->parts[i]), &v) && v != 0;
		}
		scratch_put(&m->tmp, all ? ":1\r\n" : ":0\r\n", 4);
	}
	emit_tmp(m);
	return REPLY_HIT;
}

/* An element of the reply to FUNCTION LIST is a map or an array. Its second value is the name. */
static struct slice library_name(struct slice library)
{
	const char *line = library.n ? memchr(library.p, '\n', library.n) : NULL;
	if (!line) return library;
	struct slice rest = { line + 1, library.n - (size_t)(line + 1 - library.p) };
	resp_next_value(&rest);
	return resp_next_value(&rest);
}

static bool lists_library(struct slice reply, struct slice name)
{
	struct slice rest = resp_elements(reply);
	for (struct slice one; rest.n > 0 && (one = resp_next_value(&rest)).n > 0;)
		if (slice_eq(library_name(one), name)) return true;
	return false;
}

/* FUNCTION LIST: the libraries that every server has, as the first one describes them. */
static enum reply_kind merge_libraries(struct merger *m)
{
	struct scratch common = { 0 };
	struct slice rest = resp_elements(m->parts[0].reply);
	uint64_t count = 0;
	for (struct slice one; rest.n > 0 && (one = resp_next_value(&rest)).n > 0;) {
		bool all = true;
		for (uint32_t i = 1; all && i < m->part_count; i++)
			all = lists_library(m->parts[i].reply, library_name(one));
		if (all) scratch_puts(&common, one);
		count += all;
	}
	resp_put_head(&m->tmp, '*', count);
	scratch_puts(&m->tmp, scratch_slice(&common));
	emit_tmp(m);
	scratch_fini(&common);
	return REPLY_HIT;
}

/* Leave out the reply to the fence. */
static void unfence(struct merger *m)
{
	for (uint32_t i = 0; i < m->part_count; i++) {
		struct slice *reply = &m->parts[i].reply;
		size_t seen = 0, end;
		if (m->parts[i].err == ERR_NONE)
			reply->n = resp_fenced(reply->p, reply->n, &seen, &end);
	}
}

/* MSET, FLUSHALL, SCRIPT LOAD: what all of them said, or the first error. */
/* FUNCTION DELETE: a server that has just joined may not have got the library yet. */
static bool has_deleted_library(const struct merger *m)
{
	bool deleted = false;
	for (uint32_t i = 0; i < m->part_count; i++) {
		const struct merge_part *part = &m->parts[i];
		if (part->err != ERR_NONE) return false;
		if (slice_eq(part->reply, SLICE("+OK\r\n"))) deleted = true;
		else if (!slice_eq(part->reply, SLICE("-ERR Library not found\r\n"))) return false;
	}
	return deleted;
}

static enum reply_kind merge_ok(struct merger *m)
{
	if (m->info->shape == REPLY_T_FENCED) unfence(m);
	if (m->info->id == RESP_FUNCTION_DELETE && has_deleted_library(m)) {
		scratch_puts(&m->tmp, SLICE("+OK\r\n"));
		emit_tmp(m);
		return REPLY_HIT;
	}
	uint32_t failed = first_failed(m);
	if (failed < m->part_count) return fail(m, failed);
	if (m->info->id == RESP_SCRIPT_EXISTS) return merge_all_have(m);
	if (m->info->id == RESP_FUNCTION_LIST) return merge_libraries(m);
	for (uint32_t i = 1; i < m->part_count; i++)
		if (!slice_eq(m->parts[i].reply, m->parts[0].reply)) return desync(m, i);
	emit(m, 0, m->parts[0].reply);
	return REPLY_HIT;
}

/* What the replies to a script have in common. Those that are nil do not count. */
struct script_replies {
	uint32_t first, count;
	bool are_integers, are_arrays, are_equal, overflows;
	int64_t sum;
	uint64_t elements;
};

static struct script_replies compare_script_replies(const struct merger *m)
{
	struct script_replies all = { .are_integers = true, .are_arrays = true, .are_equal = true };
	for (uint32_t i = 0; i < m->part_count; i++) {
		const struct slice reply = m->parts[i].reply;
		struct resp_cursor array;
		int64_t number = 0;
		if (resp_is_nil(reply)) continue;
		if (all.count++ == 0) all.first = i;
		all.are_equal &= slice_eq(reply, m->parts[all.first].reply);
		all.are_integers &= resp_integer(reply, &number);
		all.overflows |= ckd_add(&all.sum, all.sum, number);
		all.are_arrays &= resp_enter(reply, &array);
		all.elements += array.left;
	}
	return all;
}

/* Integers are added up, and arrays are joined. Other replies must be equal. */
static enum reply_kind merge_script(struct merger *m)
{
	const uint32_t failed = first_failed(m);
	if (failed < m->part_count) return fail(m, failed);
	const struct script_replies all = compare_script_replies(m);
	if (all.count < 2 || (all.are_equal && !all.are_integers && !all.are_arrays)) {
		emit(m, (int)all.first, m->parts[all.first].reply);
		return all.count > 0 ? REPLY_HIT : REPLY_MISS;
	}
	if (all.are_integers && !all.overflows) return merge_total(m, all.sum);
	if (!all.are_arrays) {
		emit(m, -1,
		     SLICE(
			 "-ERR every server has run the script, but broadcast_scripts cannot join "
			 "their replies: it adds integers and joins arrays, and other replies must "
			 "be equal\r\n"));
		return REPLY_ERROR;
	}
	resp_put_head(&m->tmp, '*', all.elements);
	emit_tmp(m);
	for (uint32_t i = 0; i < m->part_count; i++)
		emit(m, (int)i, resp_elements(m->parts[i].reply));
	return all.elements > 0 ? REPLY_HIT : REPLY_MISS;
}

enum reply_kind resp_merge(const struct op_info *info, const uint16_t *part_of_key,
			   uint32_t key_count, struct merge_part *parts, uint32_t part_count,
			   enum on_server_error on_error, struct merge_sink *sink)
{
	struct merger m = { info, parts, part_count, on_error, sink, { 0 } };
	enum reply_kind kind = REPLY_ERROR;
	switch ((enum op_merge)info->merge) {
	case MERGE_ARRAY:
		kind = info->shape == REPLY_T_EXEC ? merge_results(&m, part_of_key, key_count)
						   : merge_array(&m, part_of_key, key_count);
		break;
	case MERGE_SUM: kind = merge_sum(&m, key_count); break;
	case MERGE_OK: kind = merge_ok(&m); break;
	case MERGE_SCRIPT: kind = merge_script(&m); break;
	case MERGE_NONE:
	case MERGE_STATS:
	case MERGE_VALUES: break; /* no command of this protocol */
	}
	scratch_fini(&m.tmp);
	return kind;
}

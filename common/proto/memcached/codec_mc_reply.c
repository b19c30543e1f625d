#include "common/proto/memcached/codec_mc.h"

#include "common/base/memory.h"
#include "common/model/pool/own_names.h"

enum { MC_REPLY_LINE_MAX = 2048 };

/* A whole line of a reply, without its CRLF. */
struct mc_reply_line {
	const char *p, *end;
	size_t n; /* with it */
};

static enum parse_result mc_reply_line(const char *p, size_t n, struct mc_reply_line *out)
{
	size_t window = n < MC_REPLY_LINE_MAX ? n : MC_REPLY_LINE_MAX;
	const char *newline = window ? memchr(p, '\n', window) : NULL;
	if (!newline) return window == MC_REPLY_LINE_MAX ? PARSE_FATAL : PARSE_NEED;
	if (newline == p || newline[-1] != '\r') return PARSE_FATAL;
	*out = (struct mc_reply_line){ p, newline - 1, newline - p + 1 };
	return PARSE_OK;
}

static bool mc_line_is(const struct mc_reply_line *line, struct slice text)
{
	return slice_eq((struct slice){ line->p, line->end - line->p }, text);
}

/* The line is `word`, or begins with it and a blank. */
static bool mc_line_begins(const struct mc_reply_line *line, struct slice word)
{
	size_t n = line->end - line->p;
	return n >= word.n && memcmp(line->p, word.p, word.n) == 0 &&
	       (n == word.n || line->p[word.n] == ' ');
}

/* --- errors -------------------------------------------------------------------------------- */

/* memcached refuses a flag of `ms` in these words, and skips the value behind the line. */
static bool mc_refuses_flag(const struct mc_reply_line *line)
{
	return mc_line_is(line, SLICE("CLIENT_ERROR invalid flag")) ||
	       mc_line_is(line, SLICE("CLIENT_ERROR bad token in command line format")) ||
	       mc_line_begins(line, SLICE("CLIENT_ERROR invalid numeric"));
}

static bool mc_reply_error(const struct op_info *info, const struct mc_reply_line *line,
			   struct reply *out)
{
	bool server = mc_line_begins(line, SLICE("SERVER_ERROR"));
	bool crawler = info->id == MC_KEY_LIST && (mc_line_begins(line, SLICE("BUSY")) ||
						   mc_line_begins(line, SLICE("BADCLASS")) ||
						   mc_line_begins(line, SLICE("NOTSTARTED")));
	if (!server && !crawler && !mc_line_begins(line, SLICE("CLIENT_ERROR")) &&
	    !mc_line_begins(line, SLICE("ERROR")))
		return false;
	out->kind = REPLY_ERROR;
	/* The server has too many connections, and closes this one next. */
	if (mc_line_is(line, SLICE("ERROR Too many open connections")))
		out->unhealthy = out->close = true;
	/* The server refused the line, so it will read the value behind it as commands. The codec
	 * checks lines to prevent that; should it happen all the same, the connection must not be
	 * used any more. */
	if (!server && (info->shape == MC_SHAPE_STORE || info->shape == MC_SHAPE_CAS ||
			(info->shape == MC_SHAPE_META_SET && !mc_refuses_flag(line))))
		out->close = true;
	return true;
}

/* --- replies of one line ------------------------------------------------------------------- */

struct mc_answer {
	struct slice text;
	enum reply_kind kind;
};

/* clang-format off */
#define ANSWER(text, kind) { { text, sizeof(text) - 1 }, kind }
static const struct mc_answer answers[MC_SHAPE_MAX][5] = {
	[MC_SHAPE_STORE]  = { ANSWER("STORED", REPLY_HIT), ANSWER("NOT_STORED", REPLY_MISS) },
	[MC_SHAPE_CAS]    = { ANSWER("STORED", REPLY_HIT), ANSWER("EXISTS", REPLY_MISS),
			      ANSWER("NOT_FOUND", REPLY_MISS), ANSWER("NOT_STORED", REPLY_MISS) },
	[MC_SHAPE_COUNT]  = { ANSWER("NOT_FOUND", REPLY_MISS) },
	[MC_SHAPE_DELETE] = { ANSWER("DELETED", REPLY_HIT), ANSWER("NOT_FOUND", REPLY_MISS) },
	[MC_SHAPE_TOUCH]  = { ANSWER("TOUCHED", REPLY_HIT), ANSWER("NOT_FOUND", REPLY_MISS) },
	[MC_SHAPE_OK]     = { ANSWER("OK", REPLY_HIT) },
};
/* clang-format on */

static bool mc_reply_answer(unsigned shape, const struct mc_reply_line *line, struct reply *out)
{
	for (const struct mc_answer *a = answers[shape]; a->text.n; a++) {
		if (!mc_line_is(line, a->text)) continue;
		out->kind = a->kind;
		return true;
	}
	uint64_t count;
	if (shape == MC_SHAPE_VERSION) return mc_line_begins(line, SLICE("VERSION"));
	return shape == MC_SHAPE_COUNT &&
	       mc_digits(line->p, line->end, UINT64_MAX, &count) == line->end;
}

static enum parse_result mc_reply_single(const struct op_info *info, const char *data, size_t n,
					 struct reply *out)
{
	struct mc_reply_line line;
	enum parse_result result = mc_reply_line(data, n, &line);
	if (result != PARSE_OK) return result;
	out->n = line.n;
	if (mc_reply_answer(info->shape, &line, out) || mc_reply_error(info, &line, out))
		return PARSE_OK;
	return PARSE_FATAL;
}

/* --- values -------------------------------------------------------------------------------- */

/* Where the first key of a read that was sent begins. */
static size_t mc_sent_keys(unsigned shape, struct slice sent)
{
	bool exptime = shape == MC_SHAPE_GAT || shape == MC_SHAPE_GATS;
	const char *p = sent.p, *end = sent.p + sent.n;
	for (int skip = exptime ? 2 : 1; skip > 0; skip--) {
		p = mc_span(p, end);
		if (p < end) p++;
	}
	return p - sent.p;
}

/* The keys that were sent, from one on. */
struct mc_sent {
	const char *p, *end;
	uint32_t passed; /* how many come before it */
	uint32_t count;	 /* of `ends`               */
	uint32_t *ends;	 /* value_ends.at, or NULL  */
};

/* Find `key` among them, and move behind it. A server answers in the order it was asked in, and
 * leaves out what it has not. */
static bool mc_sent_find(struct mc_sent *sent, struct slice key)
{
	while (sent->p < sent->end) {
		struct slice next = { sent->p, mc_span(sent->p, sent->end) - sent->p };
		sent->p += next.n + 1;
		sent->passed++;
		if (slice_eq(next, key)) return true;
	}
	return false;
}

/* Did a key that was sent end with this byte, and with the other the same one of the reply? */
static inline bool mc_ends_key(char sent, char replied)
{
	return (sent == ' ' || sent == '\r') && replied == ' ';
}

/* Is the key at [p, end) the one at `sent`, among keys that were sent? How long it is; 0: that has
 * to be looked at more closely, or it is cut off. Most keys hold no control characters, and a blank
 * or a line end comes behind each: so one pass finds the end of both and compares them. */
static inline size_t mc_same_key(const char *sent, const char *sent_end, const char *p,
				 const char *end)
{
	const uint64_t ones = 0x0101010101010101u, tops = ones * 0x80;
	size_t i = 0, least = end - p < sent_end - sent ? end - p : sent_end - sent;
	for (; least - i >= 8; i += 8) {
		uint64_t v, w;
		memcpy(&v, sent + i, 8);
		memcpy(&w, p + i, 8);
		v = le64toh(v);
		w = le64toh(w);
		uint64_t stop = (v - ones * 0x21) & ~v & tops;
		if (stop) {
			/* Bytes below the lowest bit still belong to the keys. */
			if ((v ^ w) & (((stop & -stop) >> 7) - 1)) return 0;
			i += __builtin_ctzll(stop) >> 3;
			return mc_ends_key(sent[i], p[i]) ? i : 0;
		}
		if (v != w) return 0;
	}
	for (; i < least && (unsigned char)sent[i] > ' '; i++)
		if (sent[i] != p[i]) return 0;
	return i < least && mc_ends_key(sent[i], p[i]) ? i : 0;
}

enum { MC_DIGITS_FREE = 9 /* so many digits are less than any `max` in use */ };

/* " 123", read without a look at where the bytes end: the last of them is known to be neither digit
 * nor blank. NULL as `p` is passed on, so that one look tells of several numbers. */
static inline const char *mc_next_number(const char *p, uint64_t max, uint64_t *out)
{
	if (!p || *p != ' ') return NULL;
	const char *start = ++p;
	uint64_t v = 0;
	unsigned digit;
	while ((digit = (unsigned char)*p - '0') <= 9) {
		v = v * 10 + digit;
		p++;
	}
	*out = v;
	if (p - start > MC_DIGITS_FREE) return mc_digits(start, p, max, out);
	return p > start ? p : NULL;
}

/* " flags bytes[ cas]\r\n": the end of it; NULL: it is something else. */
static inline const char *mc_value_numbers(const char *p, const char *end, bool cas,
					   uint64_t *bytes_out)
{
	uint64_t other;
	p = mc_next_number(p, UINT32_MAX, &other);
	p = mc_next_number(p, INT32_MAX, bytes_out);
	if (cas) p = mc_next_number(p, UINT64_MAX, &other);
	return p && end - p >= 2 && memcmp(p, "\r\n", 2) == 0 ? p + 2 : NULL;
}

/* Do the bytes end in what may go on as a number of a VALUE line? */
static inline bool mc_may_be_cut(const char *data, const char *end)
{
	return end > data && ((unsigned)end[-1] - '0' <= 9 || end[-1] == ' ');
}

/* "VALUE key flags bytes[ cas]\r\n" */
struct mc_value_line {
	struct slice key;
	uint64_t bytes;
	size_t n;
	bool is_next; /* the key is the one that was expected */
};

/* The VALUE line at `p`; false: there is none, or not a whole one. Bytes up to `end` must not be
 * mc_may_be_cut(). The next key that was sent is
 * most likely its own: then there is no need to look for its end. */
static inline bool mc_value_line(const char *p, const char *end, const struct mc_sent *sent,
				 bool cas, struct mc_value_line *out)
{
	if (end - p < 8 || memcmp(p, "VALUE ", 6) != 0) return false;
	const char *key = p + 6;
	size_t n = mc_same_key(sent->p, sent->end, key, end);
	out->is_next = n > 0;
	if (n == 0) n = mc_span(key, end) - key;
	if (n == 0 || key + n == end) return false;
	const char *body = mc_value_numbers(key + n, end, cas, &out->bytes);
	if (!body || body - p > MC_REPLY_LINE_MAX) return false;
	out->key = (struct slice){ key, n };
	out->n = body - p;
	return true;
}

/* The VALUE block whose line is at resume->at; PARSE_OK moves over it. */
static inline enum parse_result mc_reply_value(const char *data, size_t n,
					       const struct mc_value_line *line,
					       struct mc_sent *sent, struct reply_resume *resume)
{
	if (line->is_next) {
		sent->p += line->key.n + 1;
		sent->passed++;
	} else if (!mc_sent_find(sent, line->key)) {
		return PARSE_FATAL;
	}
	if (sent->ends && sent->passed > sent->count) return PARSE_FATAL;
	size_t end = resume->base.at + line->n + line->bytes;
	if (n < end + 2 + 5) { /* at the very least END comes behind it */
		resume->base.need = end + 2 + 5;
		return PARSE_NEED;
	}
	if (memcmp(data + end, "\r\n", 2) != 0) return PARSE_FATAL;
	resume->base.at = end + 2;
	resume->left[1]++;
	if (line->bytes == 0) resume->has_empty = true;
	if (sent->ends) sent->ends[sent->passed - 1] = (uint32_t)(end + 2);
	return PARSE_OK;
}

/* All VALUE blocks that are here whole. resume->left[0] is the place of the next key in `sent`,
 * left[1] the number of values. */
static enum parse_result mc_reply_blocks(const struct op_info *info, struct slice sent,
					 const char *data, size_t n, struct reply_resume *resume)
{
	bool cas = info->shape == MC_SHAPE_GETS || info->shape == MC_SHAPE_GATS;
	if (resume->left[0] == 0) resume->left[0] = mc_sent_keys(info->shape, sent);
	struct value_ends *ends = resume->ends;
	struct mc_sent next = { .p = sent.p + resume->left[0],
				.end = sent.p + sent.n,
				.passed = ends ? ends->told : 0,
				.count = ends ? ends->count : 0,
				.ends = ends ? ends->at : NULL };
	enum parse_result result = PARSE_OK;
	uint32_t told = next.passed;
	/* A line that is cut off among its numbers is not whole. */
	const char *end = data + n;
	while (mc_may_be_cut(data, end)) end--;
	struct mc_value_line line;
	while (mc_value_line(data + resume->base.at, end, &next, cas, &line)) {
		result = mc_reply_value(data, n, &line, &next, resume);
		if (result != PARSE_OK) break;
		resume->left[0] = next.p - sent.p;
		told = next.passed;
	}
	if (ends) ends->told = told;
	return result;
}

static enum parse_result mc_reply_values(const struct op_info *info, struct slice sent,
					 const char *data, size_t n, struct reply_resume *resume,
					 struct reply *out)
{
	struct mc_reply_line line;
	enum parse_result result = mc_reply_blocks(info, sent, data, n, resume);
	if (result != PARSE_OK) return result;
	result = mc_reply_line(data + resume->base.at, n - resume->base.at, &line);
	if (result != PARSE_OK) return result;
	if (resume->ends) resume->ends->known = true;
	out->n = resume->base.at + line.n;
	out->hits = (uint32_t)resume->left[1];
	out->has_empty = resume->has_empty;
	if (mc_line_is(&line, SLICE("END"))) {
		out->kind = out->hits ? REPLY_HIT : REPLY_MISS;
		return PARSE_OK;
	}
	/* Once values have been sent, a server can only fail, not refuse. */
	if (out->hits && !mc_line_begins(&line, SLICE("SERVER_ERROR"))) return PARSE_FATAL;
	return mc_reply_error(info, &line, out) ? PARSE_OK : PARSE_FATAL;
}

/* --- stats --------------------------------------------------------------------------------- */

/* Pass the whole lines of a list of keys, which have no CR. */
static enum parse_result mc_reply_key_lines(const char *data, size_t n, struct reply_resume *resume)
{
	for (;;) {
		const char *p = data + resume->base.at;
		size_t left = n - resume->base.at;
		if (left < 4) return PARSE_NEED;
		if (memcmp(p, "key=", 4) != 0) return PARSE_OK;
		const char *newline = memchr(p, '\n', left);
		if (!newline) return left < MC_REPLY_LINE_MAX ? PARSE_NEED : PARSE_FATAL;
		resume->base.at += newline + 1 - p;
	}
}

static enum parse_result mc_reply_stats(const struct op_info *info, const char *data, size_t n,
					struct reply_resume *resume, struct reply *out)
{
	for (;;) {
		struct mc_reply_line line;
		enum parse_result result = PARSE_OK;
		if (info->id == MC_KEY_LIST) result = mc_reply_key_lines(data, n, resume);
		if (result != PARSE_OK) return result;
		size_t at = resume->base.at;
		result = mc_reply_line(data + at, n - at, &line);
		if (result != PARSE_OK) return result;
		resume->base.at += line.n;
		out->n = resume->base.at;
		if (mc_line_begins(&line, SLICE("STAT")) || mc_line_begins(&line, SLICE("ITEM")))
			continue;
		/* memcached 1.6.43 and later begin a list of keys with OK. */
		if (info->id == MC_KEY_LIST && at == 0 && mc_line_is(&line, SLICE("OK"))) continue;
		if (mc_line_is(&line, SLICE("END"))) return PARSE_OK;
		return mc_reply_error(info, &line, out) ? PARSE_OK : PARSE_FATAL;
	}
}

/* --- meta commands ------------------------------------------------------------------------- */

static const struct mc_answer meta_answers[MC_SHAPE_MAX][6] = {
	[MC_SHAPE_META_GET] = { ANSWER("VA", REPLY_HIT), ANSWER("HD", REPLY_HIT),
				ANSWER("EN", REPLY_MISS) },
	[MC_SHAPE_META_SET] = { ANSWER("HD", REPLY_HIT), ANSWER("NS", REPLY_MISS),
				ANSWER("EX", REPLY_MISS), ANSWER("NF", REPLY_MISS) },
	[MC_SHAPE_META_DELETE] = { ANSWER("HD", REPLY_HIT), ANSWER("EX", REPLY_MISS),
				   ANSWER("NF", REPLY_MISS) },
	[MC_SHAPE_META_COUNT] = { ANSWER("HD", REPLY_HIT), ANSWER("VA", REPLY_HIT),
				  ANSWER("NS", REPLY_MISS), ANSWER("EX", REPLY_MISS),
				  ANSWER("NF", REPLY_MISS) },
	[MC_SHAPE_META_DEBUG] = { ANSWER("ME", REPLY_HIT), ANSWER("EN", REPLY_MISS) },
};

static enum parse_result mc_reply_meta(const struct op_info *info, const char *data, size_t n,
				       struct reply_resume *resume, struct reply *out)
{
	struct mc_reply_line line;
	enum parse_result result = mc_reply_line(data, n, &line);
	if (result != PARSE_OK) return result;
	out->n = line.n;
	const struct mc_answer *a = meta_answers[info->shape];
	while (a->text.n && !mc_line_begins(&line, a->text)) a++;
	if (!a->text.n) return mc_reply_error(info, &line, out) ? PARSE_OK : PARSE_FATAL;
	out->kind = a->kind;
	out->hits = a->kind == REPLY_HIT;
	if (memcmp(line.p, "VA", 2) != 0) return PARSE_OK;
	uint64_t bytes;
	const char *p = line.end - line.p > 3 ? line.p + 3 : NULL;
	p = p ? mc_digits(p, line.end, INT32_MAX, &bytes) : NULL;
	if (!p || (p < line.end && *p != ' ')) return PARSE_FATAL;
	out->n += bytes + 2;
	out->has_empty = bytes == 0 && info->id == MC_MG;
	if (n < out->n) {
		resume->base.need = out->n;
		return PARSE_NEED;
	}
	return memcmp(data + out->n - 2, "\r\n", 2) == 0 ? PARSE_OK : PARSE_FATAL;
}

/* Any reply. */
static __attribute__((noinline)) enum parse_result
mc_reply_any(const struct op_info *info, struct slice sent, const char *data, size_t n,
	     struct reply_resume *resume, struct reply *reply_out)
{
	if (n < resume->base.need) return PARSE_NEED;
	resume->base.need = 0;
	*reply_out = (struct reply){ .kind = REPLY_HIT };
	if (mc_shape_is_values(info->shape))
		return mc_reply_values(info, sent, data, n, resume, reply_out);
	if (info->shape == MC_SHAPE_STATS) return mc_reply_stats(info, data, n, resume, reply_out);
	if (mc_shape_is_meta(info->shape)) return mc_reply_meta(info, data, n, resume, reply_out);
	return mc_reply_single(info, data, n, reply_out);
}

/* --- what most replies are ----------------------------------------------------------------- */

/* Most replies: the value of the first key of a get, and END, complete. Read in one pass. False: it
 * may be any other reply. */
static inline bool mc_reply_lone(struct slice sent, const char *data, size_t n, struct reply *out)
{
	static const struct slice verb = SLICE("get "), last = SLICE("\r\nEND\r\n");
	if (sent.n < verb.n || memcmp(sent.p, verb.p, verb.n) != 0) return false;
	struct mc_sent next = { .p = sent.p + verb.n, .end = sent.p + sent.n };
	struct mc_value_line line;
	const char *end = data + n;
	if (mc_may_be_cut(data, end) || !mc_value_line(data, end, &next, false, &line) ||
	    !line.is_next)
		return false;
	const char *body = data + line.n;
	if ((size_t)(end - body) < line.bytes + last.n ||
	    memcmp(body + line.bytes, last.p, last.n) != 0)
		return false;
	*out = (struct reply){ .n = line.n + line.bytes + last.n,
			       .kind = REPLY_HIT,
			       .hits = 1,
			       .has_empty = line.bytes == 0 };
	return true;
}

static inline bool mc_reply_stored(const char *data, size_t n, struct reply *out)
{
	static const struct slice stored = SLICE("STORED\r\n");
	if (n < stored.n || memcmp(data, stored.p, stored.n) != 0) return false;
	*out = (struct reply){ .n = stored.n, .kind = REPLY_HIT };
	return true;
}

enum parse_result mc_parse_reply(const struct op_info *info, struct slice sent, const char *data,
				 size_t n, struct reply_resume *resume, struct reply *reply_out)
{
	/* A request that was not split needs no value_ends. */
	bool lone = resume->left[0] == 0 && !resume->ends;
	if (lone && info->shape == MC_SHAPE_GET && mc_reply_lone(sent, data, n, reply_out))
		return PARSE_OK;
	if (info->shape == MC_SHAPE_STORE && mc_reply_stored(data, n, reply_out)) return PARSE_OK;
	return mc_reply_any(info, sent, data, n, resume, reply_out);
}

struct mc_number {
	uint64_t magnitude;
	bool negative;
};

static bool mc_parse_number(struct slice s, struct mc_number *out, bool *plain)
{
	const char *p = s.p, *end = s.p + s.n;
	bool sign = p < end && (*p == '+' || *p == '-');
	bool negative = sign && *p == '-';
	const char *digits = p + sign;
	if (mc_digits(digits, end, UINT64_MAX, &out->magnitude) != end) return false;
	out->negative = negative && out->magnitude != 0;
	if (sign && !out->negative) *plain = false;
	if (*digits == '0' && end - digits > 1) *plain = false;
	return true;
}

bool mc_parse_u64(struct slice s, uint64_t *out, bool *plain)
{
	struct mc_number v;
	if (!mc_parse_number(s, &v, plain) || v.negative) return false;
	*out = v.magnitude;
	return true;
}

bool mc_version_has_meta(struct slice text)
{
	uint64_t v[3];
	const char *p = text.p, *end = text.p + text.n;
	for (int i = 0; i < 3; i++) {
		if (i > 0 && (p == end || *p++ != '.')) return false;
		p = mc_digits(p, end, UINT32_MAX, &v[i]);
		if (!p) return false;
	}
	return v[0] == 1 && (v[1] > 6 || (v[1] == 6 && v[2] >= 10));
}

bool mc_parse_flags(struct slice s, uint32_t *out, bool *plain)
{
	uint64_t v;
	if (!mc_parse_u64(s, &v, plain)) return false;
	if (v > UINT32_MAX) *plain = false;
	*out = (uint32_t)v;
	return true;
}

bool mc_parse_exptime(struct slice s, int32_t *out, bool *plain)
{
	struct mc_number v;
	if (!mc_parse_number(s, &v, plain)) return false;
	if (v.magnitude > (uint64_t)INT64_MAX + v.negative) return false;
	if (v.magnitude > (uint64_t)INT32_MAX + v.negative) *plain = false;
	*out = (int32_t)(uint32_t)(v.negative ? -v.magnitude : v.magnitude);
	return true;
}

bool mc_parse_length(struct slice s, uint32_t *out, bool *plain)
{
	uint64_t v;
	if (!mc_parse_u64(s, &v, plain) || v > INT32_MAX - 2) return false;
	*out = (uint32_t)v;
	return true;
}

/* --- apart --------------------------------------------------------------------------------- */

void mc_encode_part(const struct command *cmd, const uint32_t *index, uint32_t count,
		    struct scratch *out)
{
	/* A part of the canonical line is not longer than it. */
	char *begin = scratch_reserve(out, cmd->head.n), *p = begin;
	for (uint32_t i = 0; i < cmd->first_key; i++) {
		if (i > 0) *p++ = ' ';
		p = mempcpy(p, cmd->argv[i].p, cmd->argv[i].n);
	}
	for (uint32_t i = 0; i < count; i++) {
		struct slice key = command_key(cmd, index[i]);
		*p++ = ' ';
		p = mempcpy(p, key.p, key.n);
	}
	p = mempcpy(p, "\r\n", 2);
	out->n += p - begin;
}

/* --- together ------------------------------------------------------------------------------ */

/* Bytes of one part that lie behind each other, not emitted yet. */
struct mc_run {
	struct merge_sink *sink;
	int part;
	const char *p;
	size_t n;
};

static void mc_run_flush(struct mc_run *run)
{
	if (run->n) merge_put(run->sink, run->part, (struct slice){ run->p, run->n });
	run->n = 0;
}

static void mc_run_add(struct mc_run *run, int part, struct slice block)
{
	if (run->n && run->part == part && run->p + run->n == block.p) {
		run->n += block.n;
		return;
	}
	mc_run_flush(run);
	run->part = part;
	run->p = block.p;
	run->n = block.n;
}

/* The reply ends with the line END, not with an error behind its values. */
static bool mc_part_ended(struct slice reply)
{
	if (reply.n < 5 || memcmp(reply.p + reply.n - 5, "END\r\n", 5) != 0) return false;
	return reply.n == 5 || reply.p[reply.n - 6] == '\n';
}

/* The last line of a reply that mc_part_ended() is false for: an error. */
static struct slice mc_part_error(struct slice reply)
{
	if (reply.n < 2) return (struct slice){ "", 0 };
	const char *newline = memrchr(reply.p, '\n', reply.n - 1);
	const char *line = newline ? newline + 1 : reply.p;
	return (struct slice){ line, reply.p + reply.n - line };
}

/* One line for a client whose request failed because of this part. */
static void mc_emit_failure(const struct merge_part *parts, uint32_t i, struct merge_sink *sink)
{
	const struct merge_part *part = &parts[i];
	if (part->err == ERR_NONE) {
		merge_put(sink, (int)i, mc_part_error(part->reply));
		return;
	}
	struct scratch line = { 0 };
	mc_put_failure(part->err, part->server, &line);
	merge_put(sink, -1, scratch_slice(&line));
	scratch_fini(&line);
}

/* Does this part make the whole request fail, by the pool's on_error? A server that refuses a
 * request is not down, so its error is always sent: as a miss it would stay hidden for ever. */
static bool mc_part_failed(const struct merge_part *part, enum on_server_error on_error)
{
	if (part->err != ERR_NONE) return on_error != ON_ERROR_MISS;
	if (mc_part_ended(part->reply)) return false;
	struct slice error = mc_part_error(part->reply);
	bool outage = error.n > 12 && memcmp(error.p, "SERVER_ERROR", 12) == 0;
	return !outage || on_error != ON_ERROR_MISS;
}

/* The reply did not come straight from a connection, or was changed since: find out where values
 * end. */
static void mc_part_measure(const struct op_info *info, struct merge_part *part)
{
	struct reply_resume resume = { .ends = &part->ends };
	struct reply unused;
	part->ends.told = 0;
	memset(part->ends.at, 0, part->ends.count * sizeof(*part->ends.at));
	mc_parse_reply(info, part->sent, part->reply.p, part->reply.n, &resume, &unused);
}

/* The VALUE block for the next key of the part. cursor[0] counts the keys, cursor[1] is where the
 * last block ended. */
static inline bool mc_part_next(struct merge_part *part, struct slice *out)
{
	if (part->err != ERR_NONE) return false;
	uint32_t begin = part->cursor[1], end = part->ends.at[part->cursor[0]++];
	if (end == 0) return false;
	*out = (struct slice){ part->reply.p + begin, end - begin };
	part->cursor[1] = end;
	return true;
}

/* `failed`: the first part whose error is to be told; or part_count. */
static enum reply_kind mc_merge_values(const struct op_info *info, const uint16_t *part_of_key,
				       uint32_t key_count, struct merge_part *parts,
				       uint32_t part_count, uint32_t failed,
				       struct merge_sink *sink)
{
	for (uint32_t i = 0; i < part_count; i++)
		if (!parts[i].ends.known && parts[i].err == ERR_NONE)
			mc_part_measure(info, &parts[i]);
	struct mc_run run = { .sink = sink };
	bool any = false;
	for (uint32_t i = 0; i < key_count; i++) {
		struct slice block;
		struct merge_part *part = &parts[part_of_key[i]];
		if (!mc_part_next(part, &block)) continue;
		mc_run_add(&run, part_of_key[i], block);
		any = true;
	}
	const struct merge_part *last = any ? &parts[run.part] : NULL;
	if (failed < part_count) {
		mc_run_flush(&run);
		mc_emit_failure(parts, failed, sink);
		return any ? REPLY_HIT : REPLY_ERROR;
	}
	if (last && run.p + run.n + 5 == last->reply.p + last->reply.n &&
	    mc_part_ended(last->reply)) {
		run.n += 5; /* its END serves for all */
		mc_run_flush(&run);
	} else {
		mc_run_flush(&run);
		merge_put(sink, -1, SLICE("END\r\n"));
	}
	return any ? REPLY_HIT : REPLY_MISS;
}

/* --- statistics of several servers --------------------------------------------------------- */

struct mc_stat_line {
	struct slice name, value; /* in the reply of the first server that has it */
	uint64_t number;
	bool is_number;
	bool differs; /* servers do not agree on it: it is left out */
	UT_hash_handle hh;
};

/* Counts are added up. Ages, sizes of chunks and numbers of classes are not: the highest counts. */
static bool mc_stat_adds_up(struct slice name)
{
	static const struct slice others[] = { SLICE("age"),	     SLICE("age_hot"),
					       SLICE("age_warm"),    SLICE("evicted_time"),
					       SLICE("chunk_size"),  SLICE("chunks_per_page"),
					       SLICE("active_slabs") };
	const char *colon = memrchr(name.p, ':', name.n);
	const char *last = colon ? colon + 1 : name.p;
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		if (slice_eq((struct slice){ last, (size_t)(name.p + name.n - last) }, others[i]))
			return false;
	return true;
}

/* "STAT name value" of one server. Returns the table, which may have moved. */
static struct mc_stat_line *mc_stat_note(struct mc_stat_line *table, struct slice line,
					 bool is_setting)
{
	const struct slice begin = SLICE("STAT ");
	if (line.n < begin.n) return table;
	struct slice name = { line.p + begin.n, line.n - begin.n };
	const char *blank = memchr(name.p, ' ', name.n);
	if (!blank) return table;
	struct slice value = { blank + 1, (size_t)(name.p + name.n - blank - 1) };
	name.n = (size_t)(blank - name.p);
	uint64_t number = 0;
	const char *end = value.p + value.n;
	bool is_number = value.n > 0 && mc_digits(value.p, end, UINT64_MAX, &number) == end;
	struct mc_stat_line *s;
	HASH_FIND(hh, table, name.p, name.n, s);
	if (!s) {
		s = xcalloc(1, sizeof(*s));
		*s = (struct mc_stat_line){ name, value, number, is_number, false, { 0 } };
		HASH_ADD_KEYPTR(hh, table, name.p, name.n, s);
	} else if (!is_number || (is_setting && !slice_eq(name, SLICE("maxbytes")))) {
		s->differs |= !slice_eq(value, s->value);
	} else if (mc_stat_adds_up(name)) {
		s->number += number;
	} else if (number > s->number) {
		s->number = number;
	}
	return table;
}

/* Clients never see the names of the gutter's copies. The crawler writes them as a URL would. */
static bool mc_lists_copy(struct slice line)
{
	return slice_begins(line, SLICE("ITEM " OWN_GUTTER_PREFIX)) ||
	       slice_begins(line, SLICE("key=twinring%3Agutter%3A"));
}

/* Lines that are no statistics, as those of `stats cachedump`, all stay. The OK before a list of
 * keys is left out: clients get the same reply from old and new servers. */
static void mc_merge_stats(const struct merge_part *parts, uint32_t part_count,
			   struct merge_sink *sink)
{
	struct mc_stat_line *table = NULL, *s, *next;
	struct scratch line = { 0 };
	for (uint32_t i = 0; i < part_count; i++) {
		const char *p = parts[i].reply.p, *end = p + parts[i].reply.n - strlen("END\r\n");
		/* Only the reply to `stats settings` begins so. */
		const bool are_settings = slice_begins(parts[i].reply, SLICE("STAT maxbytes "));
		if (slice_begins(parts[i].reply, SLICE("OK\r\n"))) p += strlen("OK\r\n");
		while (p < end) {
			const char *newline = memchr(p, '\n', (size_t)(end - p));
			struct slice all = { p, (size_t)(newline + 1 - p) };
			if (memcmp(p, "STAT", 4) == 0)
				table = mc_stat_note(table, slice_trim_newline(all), are_settings);
			else if (!mc_lists_copy(all)) merge_put(sink, (int)i, all);
			p = newline + 1;
		}
	}
	HASH_ITER (hh, table, s, next) {
		scratch_clear(&line);
		scratch_printf(&line, "STAT %.*s ", (int)s->name.n, s->name.p);
		if (s->is_number) scratch_put_u64(&line, s->number);
		else scratch_puts(&line, s->value);
		scratch_puts(&line, SLICE("\r\n"));
		if (!s->differs) merge_put(sink, -1, scratch_slice(&line));
		HASH_DEL(table, s);
		free(s);
	}
	scratch_fini(&line);
	merge_put(sink, -1, SLICE("END\r\n"));
}

enum reply_kind mc_merge(const struct op_info *info, const uint16_t *part_of_key,
			 uint32_t key_count, struct merge_part *parts, uint32_t part_count,
			 enum on_server_error on_error, struct merge_sink *sink)
{
	bool values = info->merge == MERGE_VALUES;
	uint32_t failed = part_count;
	for (uint32_t i = 0; i < part_count; i++) {
		bool ok = parts[i].err == ERR_NONE &&
			  (info->merge == MERGE_STATS ? mc_part_ended(parts[i].reply)
						      : slice_eq(parts[i].reply, SLICE("OK\r\n")));
		if (values ? !mc_part_failed(&parts[i], on_error) : ok) continue;
		if (info->partial) {
			if (failed == part_count) failed = i;
			continue;
		}
		mc_emit_failure(parts, i, sink);
		return REPLY_ERROR;
	}
	if (values)
		return mc_merge_values(info, part_of_key, key_count, parts, part_count, failed,
				       sink);
	if (info->merge == MERGE_STATS) mc_merge_stats(parts, part_count, sink);
	else merge_put(sink, -1, SLICE("OK\r\n"));
	return REPLY_HIT;
}

static const struct op_info *mc_op(uint32_t id)
{
	return id < MC_OP_COUNT ? &mc_ops[id] : NULL;
}

void mc_put_failure(enum err e, const char *server, struct scratch *out)
{
	scratch_puts(out, SLICE("SERVER_ERROR "));
	scratch_puts(out, slice_of(err_text(e)));
	if (server) {
		scratch_puts(out, SLICE(" (server "));
		scratch_puts(out, slice_of(server));
		scratch_puts(out, SLICE(")"));
	}
	scratch_puts(out, SLICE("\r\n"));
}

static void mc_encode_failure(const struct op_info *info, enum err e, const char *server,
			      enum on_server_error on_error, uint32_t key_count,
			      struct scratch *out)
{
	(void)key_count;
	bool miss = mc_failure_is_miss(e, on_error) && info->access == OP_READ;
	if (miss && mc_shape_is_values(info->shape)) scratch_puts(out, SLICE("END\r\n"));
	else if (miss && mc_shape_is_meta(info->shape)) scratch_puts(out, SLICE("EN\r\n"));
	else mc_put_failure(e, server, out);
}

/* What a memcached that runs with -Y wants to be told first. Any other one takes it for a value,
 * which nobody must read: it has expired already. */
static const struct op_info *mc_log_in(const struct pool_spec *pool, struct scratch *out)
{
	scratch_printf(out, "set " MC_AUTH_KEY " 0 -1 %zu\r\n",
		       strlen(pool->auth_user) + 1 + strlen(pool->auth_password));
	scratch_puts(out, slice_of(pool->auth_user));
	scratch_puts(out, SLICE(" "));
	scratch_puts(out, slice_of(pool->auth_password));
	scratch_puts(out, SLICE("\r\n"));
	return &mc_ops[MC_AUTH];
}

/* A memcached connection is ready at once, unless the server wants a password, or cas tokens need
 * the tag of its process. */
static const struct op_info *mc_handshake(const struct pool_spec *pool, const char *name,
					  uint8_t resp, uint32_t n, struct scratch *out)
{
	(void)name, (void)resp;
	if (pool->auth_password && n == 0) return mc_log_in(pool, out);
	if (!pool->cas_tags || n > (pool->auth_password != NULL)) return NULL;
	scratch_puts(out, SLICE("stats\r\n"));
	return &mc_ops[MC_INCARNATION];
}

static const struct op_info *mc_probe(struct scratch *out)
{
	scratch_puts(out, SLICE("version\r\n"));
	return &mc_ops[MC_PROBE];
}

static bool mc_knows_meta(struct slice version)
{
	const struct slice begin = SLICE("VERSION ");
	return version.n > begin.n && memcmp(version.p, begin.p, begin.n) == 0 &&
	       mc_version_has_meta((struct slice){ version.p + begin.n, version.n - begin.n });
}

const struct codec codec_mc_text = {
	.protocol = PROTOCOL_MEMCACHED,
	.name = "memcached",
	.op_count = MC_OP_COUNT,
	.op = mc_op,
	.parse_request = mc_parse_request,
	.encode_part = mc_encode_part,
	.parse_reply = mc_parse_reply,
	.merge = mc_merge,
	.encode_failure = mc_encode_failure,
	.handshake = mc_handshake,
	.tag = mc_tag,
	.tag_sent = mc_tag_sent,
	.tag_reply = mc_tag_reply,
	.group = mc_group,
	.put_empty = mc_put_empty,
	.is_servers_fault = mc_is_servers_fault,
	.probe = mc_probe,
	.knows_meta = mc_knows_meta,
};

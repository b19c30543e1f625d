/* codec_mc_edit.c - what routes need to know of memcached's requests, and what they change in them.
 *
 * They see a request's head as the codec has written it for the server: one blank between two
 * words.
 */
#include "common/proto/memcached/codec_mc.h"

enum { MONTH_S = 60 * 60 * 24 * 30 }; /* a larger lifetime is a point in time */

enum op_group mc_group(const struct op_info *info)
{
	switch (info->id) {
	case MC_GET:
	case MC_GETS:
	case MC_GAT:
	case MC_GATS:
	case MC_MG:
	case MC_ME: return OP_GET_LIKE;
	case MC_SET:
	case MC_ADD:
	case MC_REPLACE:
	case MC_APPEND:
	case MC_PREPEND:
	case MC_CAS:
	case MC_MS: return OP_UPDATE_LIKE;
	case MC_DELETE:
	case MC_MD: return OP_DELETE_LIKE;
	case MC_INCR:
	case MC_DECR:
	case MC_MA: return OP_ARITHMETIC_LIKE;
	default: return OP_NO_GROUP;
	}
}

/* The words of a head's line, one after the other. */
struct words {
	const char *p, *end;
};

static struct words words_of(struct slice head)
{
	const char *newline = memchr(head.p, '\r', head.n);
	return (struct words){ head.p, newline ? newline : head.p + head.n };
}

/* false: there is none left. */
static bool words_next(struct words *w, struct slice *out)
{
	if (w->p >= w->end) return false;
	const char *blank = memchr(w->p, ' ', (size_t)(w->end - w->p));
	const char *end = blank ? blank : w->end;
	*out = (struct slice){ w->p, (size_t)(end - w->p) };
	w->p = end + 1;
	return true;
}

/* What follows the flag M of a meta command; 0: it has none. */
static char meta_mode(struct slice head)
{
	struct words w = words_of(head);
	struct slice word;
	for (int i = 0; words_next(&w, &word); i++)
		if (i > 1 && word.n > 1 && word.p[0] == 'M') return word.p[1];
	return 0;
}

const struct op_info *mc_plain_op(const struct op_info *info, struct slice head)
{
	switch (info->id) {
	case MC_MG:
	case MC_ME: return &mc_ops[MC_GET];
	case MC_MD: return &mc_ops[MC_DELETE];
	case MC_MS:
		switch (meta_mode(head)) {
		case 'E': return &mc_ops[MC_ADD];
		case 'A': return &mc_ops[MC_APPEND];
		case 'P': return &mc_ops[MC_PREPEND];
		case 'R': return &mc_ops[MC_REPLACE];
		default: return &mc_ops[MC_SET];
		}
	case MC_MA:
		switch (meta_mode(head)) {
		case 'D':
		case '-': return &mc_ops[MC_DECR];
		default: return &mc_ops[MC_INCR];
		}
	default: return info;
	}
}

static struct slice empty_reply(const struct op_info *info)
{
	if (mc_shape_is_values(info->shape)) return SLICE("END");
	switch (info->id) {
	case MC_MG:
	case MC_ME: return SLICE("EN");
	case MC_MS: return SLICE("NS");
	case MC_MD:
	case MC_MA: return SLICE("NF");
	default: return mc_group(info) == OP_UPDATE_LIKE ? SLICE("NOT_STORED") : SLICE("NOT_FOUND");
	}
}

bool mc_put_empty(const struct op_info *info, struct slice head, uint32_t key_count,
		  struct scratch *out)
{
	(void)key_count;
	struct words w = words_of(head);
	struct slice word, key = { 0 };
	scratch_puts(out, empty_reply(info));
	/* Meta commands get some of their flags back. */
	for (int i = 0; mc_shape_is_meta(info->shape) && words_next(&w, &word); i++) {
		if (i == 1) key = word;
		if (i < 2 || !memchr("kOb", word.p[0], 3)) continue;
		scratch_puts(out, SLICE(" "));
		scratch_puts(out, word);
		if (word.p[0] == 'k') scratch_puts(out, key);
	}
	scratch_puts(out, SLICE("\r\n"));
	return true;
}

bool mc_is_servers_fault(struct slice error)
{
	return !slice_begins(error, SLICE("CLIENT_ERROR"));
}

/* --- lifetimes ----------------------------------------------------------------------------- */

/* Which word of the head it is; 0: it is a flag of a meta command, or there is none. */
static unsigned exptime_word(const struct op_info *info)
{
	switch (info->id) {
	case MC_SET:
	case MC_ADD:
	case MC_REPLACE:
	case MC_APPEND:
	case MC_PREPEND:
	case MC_CAS: return 3;
	case MC_TOUCH: return 2;
	case MC_GAT:
	case MC_GATS: return 1;
	default: return 0;
	}
}

bool mc_has_exptime(const struct op_info *info)
{
	return exptime_word(info) > 0 || info->id == MC_MG || info->id == MC_MS ||
	       info->id == MC_MD || info->id == MC_MA;
}

int32_t mc_exptime_of(uint64_t left_s, uint64_t now_s)
{
	if (left_s <= MONTH_S) return (int32_t)left_s;
	return now_s + left_s < INT32_MAX ? (int32_t)(now_s + left_s) : INT32_MAX;
}

int64_t mc_seconds_left(int32_t exptime, uint64_t now_s)
{
	return exptime > MONTH_S ? exptime - (int64_t)now_s : exptime;
}

/* The new lifetime in place of `text`, where 0 means for ever, and less than 0 expired. */
static long long exptime_new(struct slice text, int32_t exptime, bool lowers, uint64_t now_s)
{
	int32_t asked = 0;
	bool plain = true;
	if (!lowers || !mc_parse_exptime(text, &asked, &plain) || asked == 0) return exptime;
	if (exptime == 0) return asked;
	return mc_seconds_left(asked, now_s) < exptime ? asked : (long long)exptime;
}

void mc_put_exptime(const struct op_info *info, struct slice head, int32_t exptime, bool lowers,
		    uint64_t now_s, struct scratch *out)
{
	const unsigned at = exptime_word(info);
	/* The other meta commands change no lifetime unless they name one. */
	bool is_said = info->id != MC_MS;
	struct words w = words_of(head);
	struct slice word;
	for (unsigned i = 0; words_next(&w, &word); i++) {
		/* T60, and N60 for a value that the command makes. */
		const bool flag = at == 0 && i > 1 && (word.p[0] == 'T' || word.p[0] == 'N');
		const struct slice number = { word.p + flag, word.n - flag };
		if (i > 0) scratch_puts(out, SLICE(" "));
		if (flag) scratch_put(out, word.p, 1);
		if (flag || (at > 0 && i == at))
			scratch_printf(out, "%lld", exptime_new(number, exptime, lowers, now_s));
		else scratch_puts(out, word);
		is_said |= flag && word.p[0] == 'T';
	}
	if (!is_said) scratch_printf(out, " T%d", exptime);
	scratch_put(out, w.end, (size_t)(head.p + head.n - w.end));
}

/* --- keys ---------------------------------------------------------------------------------- */

/* "get KEY...", or "gat EXPTIME KEY..." */
static uint32_t words_before_keys(const struct op_info *info)
{
	return info->id == MC_GAT || info->id == MC_GATS ? 2 : 1;
}

bool mc_put_key(const struct op_info *info, struct slice head, struct slice from, struct slice to,
		struct scratch *out)
{
	/* The verb comes before it, and with gat a lifetime. */
	const char *p = head.p, *end = head.p + head.n;
	for (uint32_t i = 0; i < words_before_keys(info); i++)
		p = (const char *)memchr(p, ' ', (size_t)(end - p)) + 1;
	const char *behind = mc_span(p, end);
	if (!slice_eq((struct slice){ p, (size_t)(behind - p) }, from)) return false;
	scratch_put(out, head.p, (size_t)(p - head.p));
	scratch_puts(out, to);
	scratch_put(out, behind, (size_t)(end - behind));
	return true;
}

uint32_t mc_split_line(struct slice head, uint32_t most, struct slice *words_out)
{
	struct words w = words_of(head);
	uint32_t n = 0;
	while (n < most && words_next(&w, &words_out[n])) n++;
	return n;
}

uint32_t mc_split_keys(const struct op_info *info, struct slice head, uint32_t keys,
		       struct slice *words_out)
{
	return mc_split_line(head, words_before_keys(info) + keys, words_out);
}

void mc_cut_keys(const struct op_info *info, struct slice head, size_t n, struct scratch *out)
{
	const uint32_t before = words_before_keys(info);
	struct words w = words_of(head);
	struct slice word;
	for (uint32_t i = 0; words_next(&w, &word); i++) {
		const size_t cut = i < before || word.n < n ? 0 : n;
		if (i > 0) scratch_puts(out, SLICE(" "));
		scratch_put(out, word.p + cut, word.n - cut);
	}
	scratch_puts(out, SLICE("\r\n"));
}

/* Where the key stands in the first line of a meta command's reply: behind the flag k. NULL:
 * nowhere. */
static const char *reply_key(const struct op_info *info, struct slice reply)
{
	const char *end = memchr(reply.p, '\r', reply.n);
	if (!end || !mc_shape_is_meta(info->shape)) return NULL;
	if (info->id == MC_ME) return slice_begins(reply, SLICE("ME ")) ? reply.p + 3 : NULL;
	const char *k = memmem(reply.p, (size_t)(end - reply.p), " k", 2);
	return k ? k + 2 : NULL;
}

/* "VALUE key flags bytes[ cas]\r\n", and the value */
bool mc_read_value(struct slice reply, struct mc_value *out)
{
	struct slice words[5] = { { 0 } };
	uint64_t flags, bytes;
	if (!slice_begins(reply, SLICE("VALUE ")) || mc_split_line(reply, 5, words) < 4 ||
	    !slice_number(words[2], &flags) || !slice_number(words[3], &bytes))
		return false;
	const char *newline = memchr(reply.p, '\n', reply.n);
	const size_t left = newline ? (size_t)(reply.p + reply.n - newline) - 1 : 0;
	if (left < 2 || bytes > left - 2) return false;
	*out = (struct mc_value){ .key = words[1],
				  .token = words[4],
				  .flags = (uint32_t)flags,
				  .body = { newline + 1, bytes + 2 } };
	return true;
}

struct mc_values mc_values_of(struct slice reply)
{
	struct mc_values values = { .rest = reply };
	values.has_next = mc_read_value(reply, &values.next);
	return values;
}

struct slice mc_values_take(struct mc_values *values, struct slice key)
{
	if (!values->has_next || !slice_eq(values->next.key, key)) return (struct slice){ 0 };
	const struct slice rest = values->rest, body = values->next.body;
	const size_t bytes = (size_t)(body.p + body.n - rest.p);
	*values = mc_values_of((struct slice){ rest.p + bytes, rest.n - bytes });
	return (struct slice){ rest.p, bytes };
}

/* The end of the key at `p`. */
static const char *key_end(const char *p, const char *end)
{
	while (p < end && *p != ' ' && *p != '\r') p++;
	return p;
}

static bool rename_values(struct slice reply, size_t cut, struct slice prefix, struct scratch *out)
{
	struct slice left = reply;
	struct mc_value v;
	while (mc_read_value(left, &v)) {
		const char *rest = v.key.p + (cut == MC_WHOLE_KEY ? v.key.n : cut);
		const char *behind = v.body.p + v.body.n;
		scratch_puts(out, SLICE("VALUE "));
		scratch_puts(out, prefix);
		scratch_put(out, rest, (size_t)(behind - rest));
		left = (struct slice){ behind, (size_t)(left.p + left.n - behind) };
	}
	if (left.p == reply.p) return false;
	scratch_puts(out, left);
	return true;
}

bool mc_rename_keys(const struct op_info *info, struct slice reply, size_t cut, struct slice prefix,
		    struct scratch *out)
{
	if (mc_shape_is_values(info->shape)) return rename_values(reply, cut, prefix, out);
	const char *key = reply_key(info, reply), *end = reply.p + reply.n;
	if (!key) return false;
	const char *rest = cut == MC_WHOLE_KEY ? key_end(key, end) : key + cut;
	scratch_put(out, reply.p, (size_t)(key - reply.p));
	scratch_puts(out, prefix);
	scratch_put(out, rest, (size_t)(end - rest));
	return true;
}

/* --- refusals under the name of mcrouter --------------------------------------------------- */

static bool has_too_long_key(const struct mc_request *r)
{
	struct words w = { r->args, r->end };
	struct slice word;
	while (words_next(&w, &word))
		if (word.n > MC_KEY_MAX) return true;
	return false;
}

enum parse_result mc_refusal_of_mcrouter(const struct mc_request *r, enum parse_result how,
					 struct slice *text)
{
	const bool is_bad = slice_eq(*text, MC_BAD_FORMAT);
	if (!r->args || (r->row && mc_shape_is_meta(r->row->info->shape))) return how;
	if (r->cmd->info == &mc_ops[MC_FLUSH_REFUSED]) {
		*text = SLICE("SERVER_ERROR Command disabled\r\n");
	} else if (slice_eq(r->verb, SLICE("flush_regex"))) {
		*text = SLICE("SERVER_ERROR Command not supported\r\n");
	} else if (is_bad && has_too_long_key(r)) {
		*text = SLICE("CLIENT_ERROR bad key\r\n");
	} else if (is_bad || slice_eq(*text, MC_ERROR)) {
		*text = SLICE("CLIENT_ERROR malformed request\r\n");
		return PARSE_FATAL;
	}
	return how;
}

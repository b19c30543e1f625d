#include "common/proto/memcached/codec_mc.h"

#include <ctype.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <xxhash.h>

bool mc_flags_split(struct slice text, struct mc_flags *out)
{
	const char *p = text.p, *end = text.p + text.n;
	out->n = 0;
	while (p < end) {
		const char *flag = p;
		p = memchr(p, ' ', end - p);
		if (!p) p = end;
		if (p > flag) {
			if (out->n == MC_META_FLAGS_MAX) return false;
			out->v[out->n++] = (struct slice){ flag, p - flag };
		}
		if (p < end) p++;
	}
	return true;
}

const struct slice *mc_flags_find(const struct mc_flags *f, char letter, struct slice *room)
{
	for (uint32_t i = 0; i < f->n; i++) {
		if (f->v[i].p[0] != letter) continue;
		*room = (struct slice){ f->v[i].p + 1, f->v[i].n - 1 };
		return room;
	}
	return NULL;
}

static void mc_item_flag(struct mc_item *out, struct slice flag)
{
	uint64_t v = 0;
	const char *token = flag.p + 1, *end = flag.p + flag.n;
	bool number = mc_digits(token, end, UINT64_MAX, &v) == end;
	switch (flag.p[0]) {
	case 'W': out->won = true; break;
	case 'Z': out->leased = true; break;
	case 'X': out->stale = true; break;
	case 'c': out->cas = v; break;
	case 'f': out->client = (uint32_t)v; break;
	case 's': out->size = v; break;
	case 't': out->ttl = number ? (int64_t)v : -1; break;
	default: break;
	}
}

/* The reply was checked when it was received. */
void mc_item_parse(struct slice reply, struct mc_item *out)
{
	struct mc_flags flags;
	*out = (struct mc_item){ .ttl = -1 };
	const char *end = reply.n ? memchr(reply.p, '\r', reply.n) : NULL;
	if (!end || end - reply.p < 2 || (end - reply.p > 2 && reply.p[2] != ' ')) return;
	memcpy(out->code, reply.p, 2);
	const char *p = reply.p + 2;
	uint64_t size = 0;
	bool value = mc_item_is(out, "VA");
	if (value) p = mc_digits(p + 1, end, UINT32_MAX, &size);
	if (!p) return;
	out->flags = (struct slice){ p, end - p };
	mc_flags_split(out->flags, &flags);
	for (uint32_t i = 0; i < flags.n; i++) mc_item_flag(out, flags.v[i]);
	if (!value) return;
	out->size = size;
	out->value = (struct slice){ end + 2, size + 2 };
}

enum {
	/* memcached refuses an `ms` with more than 16 flags, and takes its value for commands.
	 * While keys move the proxy adds a flag, so it also needs room in the line. */
	MC_SET_FLAGS_MAX = 15,
	MC_META_LINE_MAX = MC_LINE_MAX - 128,
};

#define BAD_OPAQUE SLICE("CLIENT_ERROR opaque token too long\r\n")
#define MANY_FLAGS SLICE("CLIENT_ERROR options flags too long\r\n")
#define OWN_TOKEN  SLICE("CLIENT_ERROR flag E is not supported by a pool with cas_tags\r\n")
#define RAW_KEY	   SLICE("CLIENT_ERROR a key with a line end cannot be returned\r\n")
#define BAD_KEY	   SLICE("CLIENT_ERROR error decoding key\r\n")

/* The flags whose tokens the proxy reads: those with a number, with a signed number, O, and M where
 * `modes` says so. Other letters go to the server unchecked, as it may be newer than this proxy. */
struct mc_meta_verb {
	const char *numbers, *times, *modes;
	const char *bad_mode, *long_mode, *bad_flag, *bad_token, *twice;
};

#define FLAG	"CLIENT_ERROR invalid flag\r\n"
#define TWICE	"CLIENT_ERROR duplicate flag\r\n"
#define EITHER	"CLIENT_ERROR invalid or duplicate flag\r\n"
#define TOKEN	"CLIENT_ERROR bad token in command line format\r\n"
#define MS_MODE "CLIENT_ERROR invalid mode for ms M token\r\n"
#define MA_MODE "CLIENT_ERROR invalid mode for ma M token\r\n"
#define LONG	"CLIENT_ERROR incorrect length for M token\r\n"

static const struct mc_meta_verb meta_verbs[MC_OP_COUNT] = {
	[MC_MG] = { "", "NRT", "", "", "", FLAG, TOKEN, TWICE },
	[MC_MS] = { "CF", "NT", "EAPRS", MS_MODE, LONG, FLAG, TOKEN, TWICE },
	[MC_MD] = { "C", "T", "", "", "", EITHER, EITHER, EITHER },
	[MC_MA] = { "CDJF", "NT", "ID+-", MA_MODE, EITHER, EITHER, EITHER, EITHER },
	[MC_ME] = { "", "", "", "", "", EITHER, EITHER, EITHER },
};

/* --- base64 -------------------------------------------------------------------------------- */

static int mc_base64_digit(char c)
{
	if (c >= 'A' && c <= 'Z') return c - 'A';
	if (c >= 'a' && c <= 'z') return c - 'a' + 26;
	if (c >= '0' && c <= '9') return c - '0' + 52;
	return c == '+' ? 62 : c == '/' ? 63 : -1;
}

/* Append what the text stands for; false: it is not whole, or not base64. */
bool mc_base64(struct slice text, struct scratch *out)
{
	if (text.n == 0 || text.n % 4 != 0) return false;
	for (size_t i = 0; i < text.n; i += 4) {
		const char *p = text.p + i;
		bool last = i + 4 == text.n;
		size_t pad = last && p[3] == '=' ? 1 + (p[2] == '=') : 0;
		uint32_t bits = 0;
		for (size_t k = 0; k < 4; k++) {
			int digit = k >= 4 - pad ? 0 : mc_base64_digit(p[k]);
			if (digit < 0) return false;
			bits = bits << 6 | (uint32_t)digit;
		}
		char bytes[3] = { (char)(bits >> 16), (char)(bits >> 8), (char)bits };
		scratch_put(out, bytes, 3 - pad);
	}
	return true;
}

void mc_put_base64(struct slice key, struct scratch *out)
{
	/* EVP_EncodeBlock() also writes a NUL. */
	unsigned char *to = (unsigned char *)scratch_reserve(out, (key.n + 2) / 3 * 4 + 1);
	out->n += (size_t)EVP_EncodeBlock(to, (const unsigned char *)key.p, (int)key.n);
}

/* --- the line ------------------------------------------------------------------------------ */

struct mc_meta_line {
	const struct mc_meta_verb *verb;
	struct slice key;
	uint32_t bytes; /* ms */
	struct mc_flags flags;
	struct slice error; /* what is wrong with it; n 0: nothing */
};

static bool mc_is_number(struct slice token, uint64_t max)
{
	uint64_t v;
	return mc_digits(token.p, token.p + token.n, max, &v) == token.p + token.n;
}

static bool mc_is_time(struct slice token)
{
	bool minus = token.n > 0 && token.p[0] == '-';
	return mc_is_number((struct slice){ token.p + minus, token.n - minus }, INT32_MAX);
}

static struct slice mc_check_flag(const struct mc_meta_verb *verb, struct slice flag)
{
	char letter = flag.p[0];
	struct slice token = { flag.p + 1, flag.n - 1 };
	uint64_t max = letter == 'F' ? UINT32_MAX : UINT64_MAX;
	struct slice bad =
	    letter == 'F' && verb == &meta_verbs[MC_MS] ? MC_BAD_FORMAT : slice_of(verb->bad_token);
	if (strchr(verb->numbers, letter)) return mc_is_number(token, max) ? SLICE("") : bad;
	if (strchr(verb->times, letter)) return mc_is_time(token) ? SLICE("") : bad;
	if (letter == 'O') return token.n > MC_OPAQUE_MAX ? BAD_OPAQUE : SLICE("");
	if (letter == 'M' && verb->modes[0]) {
		if (token.n != 1) return slice_of(verb->long_mode);
		return strchr(verb->modes, token.p[0]) ? SLICE("") : slice_of(verb->bad_mode);
	}
	return isalpha((unsigned char)letter) ? SLICE("") : slice_of(verb->bad_flag);
}

static struct slice mc_check_flags(const struct mc_meta_line *line)
{
	const struct mc_flags *f = &line->flags;
	for (uint32_t i = 0; i < f->n; i++) {
		for (uint32_t k = 0; k < i; k++)
			if (f->v[k].p[0] == f->v[i].p[0]) return slice_of(line->verb->twice);
		struct slice error = mc_check_flag(line->verb, f->v[i]);
		if (error.n) return error;
	}
	return SLICE("");
}

/* The next word of what is left, moving over it. */
struct slice mc_next_word(struct slice *rest)
{
	const char *p = rest->p, *end = rest->p + rest->n;
	while (p < end && *p == ' ') p++;
	const char *word = p;
	while (p < end && *p != ' ') p++;
	*rest = (struct slice){ p, end - p };
	return (struct slice){ word, p - word };
}

static bool mc_is_clean(struct slice text)
{
	const char *p = text.p, *end = text.p + text.n;
	while ((p = mc_span(p, end)) < end)
		if (*p++ != ' ') return false;
	return true;
}

/* Key and flags. */
static void mc_meta_check(struct mc_request *r, struct mc_meta_line *line, struct slice rest)
{
	if (!mc_is_clean((struct slice){ r->args, r->end - r->args }) || line->key.n > MC_KEY_MAX)
		line->error = MC_BAD_FORMAT;
	else if (!mc_flags_split(rest, &line->flags)) line->error = MC_BAD_FORMAT;
	else if (r->line_n > MC_META_LINE_MAX ||
		 (line->verb == &meta_verbs[MC_MS] && line->flags.n > MC_SET_FLAGS_MAX))
		line->error = MANY_FLAGS;
	else if (r->limits->cas_tags && mc_flags_has(&line->flags, 'E')) line->error = OWN_TOKEN;
	else line->error = mc_check_flags(line);
}

/* The line as servers get it: without q, which is ours to keep, as a reply must come. Behind it in
 * the same memory, the key that the line only encodes. */
static bool mc_meta_rebuild(struct mc_request *r, const struct mc_meta_line *line)
{
	struct scratch *out = mc_rebuild(r);
	struct command *cmd = r->cmd;
	size_t key_at = out->n + 1;
	mc_rebuild_arg(out, line->key);
	size_t key_n = line->key.n;
	if (r->row->info->id == MC_MS) mc_rebuild_u64(out, line->bytes);
	for (uint32_t i = 0; i < line->flags.n; i++) {
		struct slice flag = line->flags.v[i];
		uint64_t token = 0;
		if (flag.p[0] == 'q') {
			cmd->flags |= CMD_QUIET;
		} else if (flag.p[0] == 'C' && r->limits->cas_tags) {
			mc_digits(flag.p + 1, flag.p + flag.n, UINT64_MAX, &token);
			scratch_puts(out, SLICE(" C"));
			mc_put_token(out, token);
		} else {
			mc_rebuild_arg(out, flag);
		}
	}
	scratch_put(out, "\r\n", 2);
	size_t head_n = out->n;
	if (mc_flags_has(&line->flags, 'b')) {
		key_at = out->n;
		if (!mc_base64(line->key, out)) return false;
		key_n = out->n - key_at;
	}
	mc_set_key(r, (struct slice){ out->p + key_at, key_n });
	cmd->consumed = r->line_n;
	cmd->head = (struct slice){ out->p, head_n };
	return true;
}

/* Tokens and all: the row's twin where the pool marks them. */
static void mc_meta_tagged(struct mc_request *r, const struct mc_meta_line *line)
{
	const struct op_info *info = r->row->info;
	bool reads = info->id == MC_MG;
	if (!r->limits->cas_tags || !mc_client_tagged_ops[info->id].name) return;
	if (!reads || mc_flags_has(&line->flags, 'c') || mc_flags_has(&line->flags, 'C'))
		r->cmd->info = &mc_client_tagged_ops[info->id];
}

/* After an append or an incr, memcached forgets that a key came in base64, and returns it as it is.
 * Behind a line end, the rest of the key would be read as the reply to another client. */
static bool mc_meta_echoes_line_end(const struct mc_request *r, const struct mc_meta_line *line)
{
	const uint16_t id = r->row->info->id;
	const struct slice key = r->cmd->key;
	return mc_flags_has(&line->flags, 'b') &&
	       (memchr(key.p, '\n', key.n) || memchr(key.p, '\r', key.n)) &&
	       (id == MC_ME || (id == MC_MG && mc_flags_has(&line->flags, 'k')));
}

static enum parse_result mc_meta_forward(struct mc_request *r, const struct mc_meta_line *line)
{
	if (!mc_meta_rebuild(r, line)) return mc_refuse(r, PARSE_ERROR, BAD_KEY);
	if (mc_meta_echoes_line_end(r, line)) {
		r->cmd->head.n = 0;
		return mc_refuse(r, PARSE_ERROR, RAW_KEY);
	}
	if (r->limits->makes_misses && r->row->info->id == MC_MG &&
	    (mc_flags_has(&line->flags, 'O') || mc_flags_has(&line->flags, 'k')))
		r->cmd->flags |= CMD_ECHOES;
	if (r->row->info->id == MC_MG && mc_flags_has(&line->flags, 'N'))
		r->cmd->flags |= CMD_VIVIFIES;
	mc_meta_tagged(r, line);
	return PARSE_OK;
}

enum parse_result mc_parse_meta(struct mc_request *r)
{
	struct slice rest = { r->args, r->end - r->args };
	struct mc_meta_line line = { .verb = &meta_verbs[r->row->info->id] };
	if (!r->limits->meta_commands) return mc_parse_meta_refused(r);
	line.key = mc_next_word(&rest);
	bool debug = r->row->info->id == MC_ME;
	if (line.key.n == 0) return mc_refuse(r, PARSE_ERROR, debug ? MC_BAD_FORMAT : MC_ERROR);
	mc_meta_check(r, &line, rest);
	if (line.error.n) return mc_refuse(r, PARSE_ERROR, line.error);
	return mc_meta_forward(r, &line);
}

static enum parse_result mc_meta_body(struct mc_request *r, const struct mc_meta_line *line)
{
	struct slice body = { r->data + r->line_n, (size_t)line->bytes + 2 };
	size_t total = r->line_n + body.n;
	if (r->n < total) {
		r->resume->need = total;
		r->resume->at = r->line_n - 1;
		return PARSE_NEED;
	}
	size_t line_n = r->line_n;
	r->line_n = total;
	if (memcmp(body.p + line->bytes, "\r\n", 2) != 0)
		return mc_refuse(r, PARSE_ERROR, MC_BAD_CHUNK);
	enum parse_result result = mc_meta_forward(r, line);
	r->line_n = line_n;
	if (result == PARSE_OK) r->cmd->body = body;
	return result;
}

static enum parse_result mc_meta_refuse_value(struct mc_request *r, const struct mc_meta_line *line)
{
	struct scratch *out = &r->parser->tmp;
	bool base64 = mc_flags_has(&line->flags, 'b');
	scratch_clear(out);
	scratch_puts(out, SLICE("md "));
	size_t key_at = out->n, key_n = line->key.n;
	scratch_puts(out, line->key);
	scratch_puts(out, base64 ? SLICE(" b\r\n") : SLICE("\r\n"));
	size_t head_n = out->n;
	if (base64) {
		key_at = head_n;
		if (!mc_base64(line->key, out)) return mc_refuse_body(r, line->bytes, BAD_KEY);
		key_n = out->n - key_at;
	}
	r->cmd->info = &mc_ops[MC_MD];
	mc_set_key(r, (struct slice){ out->p + key_at, key_n });
	enum parse_result result = mc_refuse_value(r, line->bytes);
	r->cmd->head.n = head_n;
	return result;
}

/* ms KEY BYTES flags*: whatever is wrong with it, its body is no command. */
enum parse_result mc_parse_meta_set(struct mc_request *r)
{
	struct slice rest = { r->args, r->end - r->args };
	struct mc_meta_line line = { .verb = &meta_verbs[MC_MS] };
	bool plain = false;
	if (!r->limits->meta_commands) return mc_parse_meta_set_refused(r);
	line.key = mc_next_word(&rest);
	struct slice bytes = mc_next_word(&rest);
	if (line.key.n == 0) return mc_refuse(r, PARSE_ERROR, MC_ERROR);
	if (bytes.n == 0)
		return mc_refuse(r, mc_key_is_missing(r) ? PARSE_FATAL : PARSE_ERROR,
				 MC_BAD_FORMAT);
	if (!mc_parse_length(bytes, &line.bytes, &plain))
		return mc_refuse(r, PARSE_FATAL, MC_BAD_FORMAT);
	mc_meta_check(r, &line, rest);
	if (line.error.n && mc_is_shifted_length(mc_next_word(&rest)))
		return mc_refuse(r, PARSE_FATAL, line.error);
	if (!line.error.n && (line.bytes > r->limits->value_max_bytes ||
			      r->line_n + line.bytes + 2 > r->limits->request_max_bytes))
		return mc_meta_refuse_value(r, &line);
	if (line.error.n) return mc_refuse_body(r, line.bytes, line.error);
	return mc_meta_body(r, &line);
}

enum parse_result mc_parse_noop(struct mc_request *r)
{
	return r->limits->meta_commands ? mc_parse_local(r) : mc_parse_meta_refused(r);
}

enum { TAG_SHIFT = 48, TOKEN_DIGITS = 20 };

/* The number behind "STAT name ", or 0. */
static uint64_t mc_stat(struct slice stats, const char *name)
{
	uint64_t v = 0;
	char line[32];
	int n = snprintf(line, sizeof(line), "STAT %s ", name);
	const char *p = memmem(stats.p, stats.n, line, (size_t)n);
	if (p) mc_digits(p + n, stats.p + stats.n, UINT64_MAX, &v);
	return v;
}

/* Both come from one clock of the server's, so that their difference is its start, exactly. */
uint16_t mc_tag(struct slice reply, struct slice server)
{
	uint64_t who[2] = { mc_stat(reply, "pid"),
			    mc_stat(reply, "time") - mc_stat(reply, "uptime") };
	if (who[0] == 0) return 0;
	uint64_t seed = XXH3_64bits(server.p, server.n);
	/* 15 bits keep a token below 2^63: libmemcached cannot send 20 digits. Proxies up to 0.3.0
	 * use `wide + 1`, which is the same tag wherever that has 15 bits. */
	const uint64_t wide = XXH3_64bits_withSeed(who, sizeof(who), seed) % UINT16_MAX;
	return (uint16_t)(wide % INT16_MAX + 1);
}

/* The token of a head: behind " C" of a meta command, else the last word of the line. */
static char *mc_token(char *head, size_t n)
{
	char *end = memchr(head, '\r', n);
	if (!end) return NULL;
	bool meta = n > 2 && head[0] == 'm' && head[2] == ' ';
	if (!meta) return end - head > TOKEN_DIGITS ? end - TOKEN_DIGITS : NULL;
	char *p = memchr(head + 3, ' ', end - head - 3);
	while (p && p + 1 + TOKEN_DIGITS < end) {
		if (p[1] == 'C') return p + 2;
		p = memchr(p + 1, ' ', end - p - 1);
	}
	return NULL;
}

void mc_tag_sent(char *head, size_t n, uint16_t tag)
{
	char *token = mc_token(head, n), digits[TOKEN_DIGITS + 1];
	uint64_t v;
	const char *end = token ? token + TOKEN_DIGITS : NULL;
	if (!token || mc_digits(token, end, UINT64_MAX, &v) != end) return;
	v ^= (uint64_t)tag << TAG_SHIFT;
	snprintf(digits, sizeof(digits), "%0*" PRIu64, TOKEN_DIGITS, v);
	memcpy(token, digits, TOKEN_DIGITS);
}

/* VALUE key flags bytes cas */
static void mc_tag_values(struct slice reply, uint16_t tag, struct scratch *out)
{
	const char *p = reply.p, *end = reply.p + reply.n;
	while (end - p > 6 && memcmp(p, "VALUE ", 6) == 0) {
		uint64_t flags, bytes = 0, cas = 0;
		const char *key_end = memchr(p + 6, ' ', end - p - 6);
		const char *q = key_end ? mc_digits(key_end + 1, end, UINT32_MAX, &flags) : NULL;
		q = q ? mc_digits(q + 1, end, INT32_MAX, &bytes) : NULL;
		const char *rest = q ? mc_digits(q + 1, end, UINT64_MAX, &cas) : NULL;
		if (!rest || (uint64_t)(end - rest) < bytes + 4) break;
		scratch_put(out, p, q + 1 - p);
		scratch_put_u64(out, cas ^ (uint64_t)tag << TAG_SHIFT);
		scratch_put(out, rest, bytes + 4);
		p = rest + bytes + 4;
	}
	scratch_put(out, p, end - p);
}

/* The first line's flag c. */
static void mc_tag_meta(struct slice reply, uint16_t tag, struct scratch *out)
{
	const char *end = reply.p + reply.n, *line = memchr(reply.p, '\r', reply.n);
	const char *p = line ? memmem(reply.p, line - reply.p, " c", 2) : NULL, *rest = reply.p;
	uint64_t cas;
	const char *after = p ? mc_digits(p + 2, line, UINT64_MAX, &cas) : NULL;
	if (after && cas) {
		scratch_put(out, reply.p, p + 2 - reply.p);
		scratch_put_u64(out, cas ^ (uint64_t)tag << TAG_SHIFT);
		rest = after;
	}
	scratch_put(out, rest, end - rest);
}

/* All of it was checked when it was received. */
void mc_tag_reply(const struct op_info *info, struct slice reply, uint16_t tag, struct scratch *out)
{
	if (mc_shape_is_meta(info->shape)) mc_tag_meta(reply, tag, out);
	else mc_tag_values(reply, tag, out);
}

/* codec_mc.h - what the files of the memcached text codec share.
 *
 *   codec_mc_request.c  requests: the line and its verb, arguments, values
 *   codec_mc_meta.c     meta commands; cas tokens that name the process which gave them
 *   codec_mc_binary.c   the binary protocol of clients: codec_mc_binary.h
 *   codec_mc_reply.c    the vtable; replies; splitting requests with several keys, merging replies
 *
 * The model is memcached 1.6.18: where it answers a line itself, the codec gives the same answer,
 * byte for byte. There are three exceptions, which keep the bytes of one request from being read
 * as another:
 *   - The body of a refused storage command is skipped. If its length cannot be known (wrong
 *     number of arguments, length not a number), the connection is closed after the answer.
 *   - CR and NUL are refused wherever they could reach a server.
 *   - A line over 2 KiB is refused, and the connection closed. Only reads may be as long as a
 *     request (request_max).
 * Administration (flush_all where the pool forbids it, shutdown, slabs, watch ...) is answered
 * with "CLIENT_ERROR VERB not allowed", as by a memcached that runs with flush_all disabled.
 * mcrouter's lease-get, lease-set and metaget get "CLIENT_ERROR VERB not supported".
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_H

#include <endian.h>

#include "common/base/list.h"
#include "common/base/scratch.h"
#include "common/proto/codec.h"

enum mc_op {
	MC_GET,
	MC_GETS,
	MC_GAT,
	MC_GATS,
	MC_SET,
	MC_ADD,
	MC_REPLACE,
	MC_APPEND,
	MC_PREPEND,
	MC_CAS,
	MC_INCR,
	MC_DECR,
	MC_DELETE,
	MC_TOUCH,
	MC_MG,
	MC_MS,
	MC_MD,
	MC_MA,
	MC_ME,
	MC_MN,
	MC_VERSION,
	MC_VERBOSITY,
	MC_STATS,
	MC_SERVER_STATS,
	MC_KEY_LIST,
	MC_QUIT,
	MC_FLUSH_ALL,
	MC_FLUSH_REFUSED,
	MC_ADMIN_REFUSED,
	MC_META_REFUSED,
	MC_PROBE,
	MC_INCARNATION,
	MC_AUTH,
	MC_OP_COUNT
};

/* Which replies are legal. */
enum mc_shape {
	MC_SHAPE_NONE,
	MC_SHAPE_GET,
	MC_SHAPE_GETS,
	MC_SHAPE_GAT,
	MC_SHAPE_GATS,
	MC_SHAPE_STORE,
	MC_SHAPE_CAS,
	MC_SHAPE_COUNT,
	MC_SHAPE_DELETE,
	MC_SHAPE_TOUCH,
	MC_SHAPE_META_GET,
	MC_SHAPE_META_SET,
	MC_SHAPE_META_DELETE,
	MC_SHAPE_META_COUNT,
	MC_SHAPE_META_DEBUG,
	MC_SHAPE_OK,
	MC_SHAPE_VERSION,
	MC_SHAPE_STATS,
	MC_SHAPE_MAX
};

static inline bool mc_shape_is_values(unsigned shape)
{
	return shape >= MC_SHAPE_GET && shape <= MC_SHAPE_GATS;
}

static inline bool mc_shape_is_meta(unsigned shape)
{
	return shape >= MC_SHAPE_META_GET && shape <= MC_SHAPE_META_DEBUG;
}

enum mc_local {
	MC_LOCAL_NONE,
	MC_LOCAL_VERSION,
	MC_LOCAL_VERBOSITY,
	MC_LOCAL_STATS,
	MC_LOCAL_QUIT,
	MC_LOCAL_NOOP
};

extern const struct op_info mc_ops[MC_OP_COUNT];
/* The same for pools with cas_tags, of those that carry tokens; the others are zero. Of meta
 * commands: as the proxy itself sends them. */
extern const struct op_info mc_tagged_ops[MC_OP_COUNT];
/* Of meta commands: as clients send them. */
extern const struct op_info mc_client_tagged_ops[MC_OP_COUNT];

enum parse_result mc_parse_request(struct parser *p, const struct codec_limits *limits,
				   const char *data, size_t n, struct parse_resume *resume,
				   struct command *cmd, size_t *skip_out);
enum parse_result mc_parse_reply(const struct op_info *info, struct slice sent, const char *data,
				 size_t n, struct reply_resume *resume, struct reply *reply_out);
void mc_encode_part(const struct command *cmd, const uint32_t *index, uint32_t count,
		    struct scratch *out);
enum reply_kind mc_merge(const struct op_info *info, const uint16_t *part_of_key,
			 uint32_t key_count, struct merge_part *parts, uint32_t part_count,
			 enum on_server_error on_error, struct merge_sink *sink);
uint16_t mc_tag(struct slice reply, struct slice server);
void mc_tag_sent(char *head, size_t n, uint16_t tag);
void mc_tag_reply(const struct op_info *info, struct slice reply, uint16_t tag,
		  struct scratch *out);
/* Append "SERVER_ERROR text (server NAME)". */
void mc_put_failure(enum err e, const char *server, struct scratch *out);

/* --- reading keys and numbers of memcached text lines -------------------------------------- */

/* Pure. What is accepted as a number is what memcached 1.6.18 accepts (strtol without white
 * space); `plain` then says whether the digits are the ones that we would write ourselves, so that
 * the line may be forwarded as it is. */

enum {
	MC_KEY_MAX = 250,
	MC_BASE64_KEY_MAX =
	    MC_KEY_MAX / 4 * 3, /* memcached applies its limit to the encoded text */
};

/* The first blank, control character or DEL of [p, end): eight bytes at a time, as keys hardly ever
 * have any. */
static inline const char *mc_span_plain(const char *p, const char *end)
{
	const uint64_t ones = 0x0101010101010101u, tops = ones * 0x80;
	while (end - p >= 8) {
		uint64_t v;
		memcpy(&v, p, 8);
		v = le64toh(v);
		uint64_t del = v ^ (ones * 0x7f);
		/* The lowest bit of either test is exact; a borrow only spoils those above it. */
		uint64_t bad = (((v - ones * 0x21) & ~v) | ((del - ones) & ~del)) & tops;
		if (bad) return p + (__builtin_ctzll(bad) >> 3);
		p += 8;
	}
	while (p < end && (unsigned char)*p > 0x20 && *p != 0x7f) p++;
	return p;
}

/* The first byte of [p, end) that cannot be part of a key: a blank, CR, LF or NUL. Servers take
 * tabs and other control characters as they come. */
static inline const char *mc_span(const char *p, const char *end)
{
	while ((p = mc_span_plain(p, end)) < end) {
		if (*p == ' ' || *p == '\r' || *p == '\n' || *p == '\0') return p;
		p++;
	}
	return p;
}

/* False: not a number, or out of range. Flags beyond 32 bits are cut off, as memcached does, so
 * that the server never sees a number that it might refuse. *plain is only ever cleared. */
bool mc_parse_flags(struct slice s, uint32_t *out, bool *plain);
/* Also cut to 32 bits, as memcached does. */
bool mc_parse_exptime(struct slice s, int32_t *out, bool *plain);
/* The length of a value: 0 to 2^31 - 3, what memcached can hold in an int with its CRLF. */
bool mc_parse_length(struct slice s, uint32_t *out, bool *plain);
bool mc_parse_u64(struct slice s, uint64_t *out, bool *plain);
/* Does memcached of the version that `text` begins with, such as 1.6.18, know the meta commands as
 * we send them? Before 1.6.10 `ms` had the length of its value in a flag, and a server that does
 * not find it there runs the value as commands. Other programs count their versions in other ways,
 * and are taken not to know them. */
bool mc_version_has_meta(struct slice text);

/* Digits only, no sign, at most `max`; the end of them, or NULL. Inline, as nearly every `max` is a
 * constant. */
static inline const char *mc_digits(const char *p, const char *end, uint64_t max, uint64_t *out)
{
	const char *start = p;
	uint64_t v = 0;
	for (; p < end; p++) {
		unsigned digit = (unsigned char)*p - '0';
		if (digit > 9) break;
		if (v > max / 10 || (v == max / 10 && digit > max % 10)) return NULL;
		v = v * 10 + digit;
	}
	*out = v;
	return p == start ? NULL : p;
}

/* --- one memcached request while it is parsed ---------------------------------------------- */

/* For the parsers only.
 *
 * A parser gets a request whose line is complete, checks its arguments, and leaves in the command
 * what goes to the server: the client's own bytes where they are what we would write (`plain`),
 * else a line rebuilt in the parser's memory. */

enum {
	MC_LINE_MAX = 2048,   /* any line but a read's, its newline included  */
	MC_BODY_APART = 4096, /* a body of this size may be passed by reference */
	MC_ARGS_MAX = 8,      /* arguments worth keeping; more are only counted */
	MC_VERB_MAX = 16,
	MC_LOGIN_MAX = 8192, /* bytes of a user's name and password */
};

struct mc_verb;

struct mc_request {
	struct parser *parser;
	const struct codec_limits *limits;
	const char *data;
	size_t n;
	struct parse_resume *resume;
	struct command *cmd;
	size_t *skip_out;
	const struct mc_verb *row;
	struct slice verb;
	const char *args; /* where the verb ends                                  */
	const char *end;  /* where the line ends, before its CRLF or LF           */
	size_t line_n;	  /* bytes of the line, newline included                  */
	bool plain;	  /* up to here the line is what we would write ourselves */
};

typedef enum parse_result (*mc_parse_fn)(struct mc_request *r);

struct mc_verb {
	char name[MC_VERB_MAX]; /* padded with NUL          */
	mc_parse_fn parse;
	const struct op_info *info;
	struct slice refusal; /* of those that are refused */
};

/* The row of a verb, or NULL. */
const struct mc_verb *mc_verb_find(struct slice verb);

struct mc_args {
	struct slice v[MC_ARGS_MAX];
	uint32_t n;
	bool clean; /* no control characters */
};

#define MC_ERROR       SLICE("ERROR\r\n")
#define MC_BAD_FORMAT  SLICE("CLIENT_ERROR bad command line format\r\n")
#define MC_BAD_CHUNK   SLICE("CLIENT_ERROR bad data chunk\r\n")
#define MC_TOO_LARGE   SLICE("SERVER_ERROR object too large for cache\r\n")
#define MC_BAD_EXPTIME SLICE("CLIENT_ERROR invalid exptime argument\r\n")

void mc_args_split(struct mc_request *r, struct mc_args *args);

/* As memcached has it: a last argument of "noreply" counts, wherever it stands, and silences even
 * errors. Sets CMD_NOREPLY. */
void mc_args_noreply(struct mc_request *r, const struct mc_args *args);

/* Two blanks where the key belongs: the client's key is empty, or it adds blanks. If anything else
 * is wrong with the line, the length of its body may be any of the numbers. */
bool mc_key_is_missing(const struct mc_request *r);

/* A flag of `ms` is no number, but the length of the body is, which a blank in the key moves there.
 */
static inline bool mc_is_shifted_length(struct slice flag)
{
	return flag.n > 0 && flag.p[0] >= '0' && flag.p[0] <= '9';
}

/* Answer `text` (nothing if the client wants no reply) to the line. */
enum parse_result mc_refuse(struct mc_request *r, enum parse_result how, struct slice text);

/* mcrouter's words in place of *text, and what it does then (codec_mc_edit.c). */
enum parse_result mc_refusal_of_mcrouter(const struct mc_request *r, enum parse_result how,
					 struct slice *text);

/* The same as mc_refuse(), and drop the body: nothing in it may ever be taken for a command. */
enum parse_result mc_refuse_body(struct mc_request *r, uint32_t bytes, struct slice text);
/* The value is too large. As memcached does, so that nobody reads the old value for the new one,
 * the key is deleted: cmd->info, key and head say how. */
enum parse_result mc_refuse_value(struct mc_request *r, uint32_t bytes);

/* The command has this one key. */
void mc_set_key(struct mc_request *r, struct slice key);
/* The line goes to the server as it came. */
enum parse_result mc_set_head(struct mc_request *r);
/* The same, but ending with argument `last`: "noreply" is not for servers. */
enum parse_result mc_cut_head(struct mc_request *r, struct slice last);
/* Begin a rebuilt line: the verb. */
struct scratch *mc_rebuild(struct mc_request *r);
void mc_rebuild_arg(struct scratch *out, struct slice arg);
void mc_rebuild_i64(struct scratch *out, int64_t v);
void mc_rebuild_u64(struct scratch *out, uint64_t v);
/* 20 digits, so that another token fits in its place. */
void mc_put_token(struct scratch *out, uint64_t v);
/* In a pool with cas_tags, take the row's tagged twin. */
enum parse_result mc_tagged(struct mc_request *r, enum parse_result result);
/* End it: the rebuilt line goes to the server. */
enum parse_result mc_rebuilt(struct mc_request *r);

/* Any request. */
enum parse_result mc_parse_any(struct parser *p, const struct codec_limits *limits,
			       const char *data, size_t n, struct parse_resume *resume,
			       struct command *cmd, size_t *skip_out);

enum parse_result mc_parse_get(struct mc_request *r);
enum parse_result mc_parse_gets(struct mc_request *r);
enum parse_result mc_parse_gats(struct mc_request *r);
enum parse_result mc_parse_cas(struct mc_request *r);
enum parse_result mc_parse_gat(struct mc_request *r);
enum parse_result mc_parse_store(struct mc_request *r);
enum parse_result mc_parse_meta(struct mc_request *r);
enum parse_result mc_parse_meta_set(struct mc_request *r);
enum parse_result mc_parse_noop(struct mc_request *r);
/* Where the pool does not take meta commands. */
enum parse_result mc_parse_meta_refused(struct mc_request *r);
enum parse_result mc_parse_meta_set_refused(struct mc_request *r);
enum parse_result mc_parse_arith(struct mc_request *r);
enum parse_result mc_parse_delete(struct mc_request *r);
enum parse_result mc_parse_touch(struct mc_request *r);
enum parse_result mc_parse_flush_all(struct mc_request *r);
enum parse_result mc_parse_verbosity(struct mc_request *r);
enum parse_result mc_parse_local(struct mc_request *r);
enum parse_result mc_parse_quit(struct mc_request *r);
enum parse_result mc_parse_refused(struct mc_request *r);
/* These kinds of `stats` are asked of all servers, and merged. */
static inline bool mc_are_server_stats(struct slice name)
{
	return slice_eq(name, SLICE("items")) || slice_eq(name, SLICE("slabs")) ||
	       slice_eq(name, SLICE("sizes")) || slice_eq(name, SLICE("settings"));
}

/* Is a read that has failed so answered as a miss? Possibly stale values always are. */
static inline bool mc_failure_is_miss(enum err e, enum on_server_error on_error)
{
	return on_error == ON_ERROR_MISS || e == ERR_STALE;
}

/* --- for routes: codec_mc_edit.c ------------------------------------------------------------ */

/* What they need to know of a request, and what they change in it. Behind the line of a head there
 * may be a value: that stays as it is. */

enum op_group mc_group(const struct op_info *info);
/* The text command that a meta command stands for; all others stand for themselves. */
const struct op_info *mc_plain_op(const struct op_info *info, struct slice head);

/* codec.put_empty; there always is one. */
bool mc_put_empty(const struct op_info *info, struct slice head, uint32_t key_count,
		  struct scratch *out);
bool mc_is_servers_fault(struct slice error);

/* May a request of this kind set a lifetime? */
bool mc_has_exptime(const struct op_info *info);
/* What a request has to say for a value that is to live for `left_s` more seconds, at least 1. */
int32_t mc_exptime_of(uint64_t left_s, uint64_t now_s);
/* Append `head` with this lifetime in seconds (0: for ever; negative: expired), or, with `lowers`,
 * with the shorter of both. */
void mc_put_exptime(const struct op_info *info, struct slice head, int32_t exptime, bool lowers,
		    uint64_t now_s, struct scratch *out);

/* Append `head`, whose one key is `from`, with the key `to`. False, and nothing is appended: the
 * key stands there in base64. */
bool mc_put_key(const struct op_info *info, struct slice head, struct slice from, struct slice to,
		struct scratch *out);
/* Split the line of `head` into its words, `most` of them at most; returns how many there are. */
uint32_t mc_split_line(struct slice head, uint32_t most, struct slice *words_out);
/* The same for a read of so many keys, which are the last words. */
uint32_t mc_split_keys(const struct op_info *info, struct slice head, uint32_t keys,
		       struct slice *words_out);
/* Append `head`, a read, with each key without its first `n` bytes. */
void mc_cut_keys(const struct op_info *info, struct slice head, size_t n, struct scratch *out);
/* If the reply names keys, append it with `prefix` in place of the first `cut` bytes of each; with
 * MC_WHOLE_KEY in place of each key. False: it names none. */
#define MC_WHOLE_KEY SIZE_MAX
bool mc_rename_keys(const struct op_info *info, struct slice reply, size_t cut, struct slice prefix,
		    struct scratch *out);

/* The first value in a reply to `get`, `gets`, `gat` or `gats`. */
struct mc_value {
	struct slice key, token; /* token: empty, or what `cas` wants */
	uint32_t flags;
	struct slice body; /* with its line end */
};
/* False: there is none. */
bool mc_read_value(struct slice reply, struct mc_value *out);

/* --- logging in ---------------------------------------------------------------------------- */

/* One request of a client that has to log in first. */
struct mc_login {
	bool tries; /* it names a user and a password, which the caller has to check */
	struct slice user, password;
	struct slice welcome; /* the reply if they are right ...   */
	struct slice answer;  /* ... and the reply in any other case */
	bool steps;	      /* SASL: only a STEP behind an AUTH without a password may be so */
	bool awaits_step;     /* SASL: this was such an AUTH */
	size_t consumed, need, skip;
};

/* Find one request at the start of data[0..n), as a memcached that runs with -Y reads it: "set KEY
 * FLAGS EXPTIME BYTES", and "USER PASSWORD" for a value. */
enum parse_result mc_parse_login(const char *data, size_t n, struct mc_login *out);

/* --- lines of memcached's meta commands, and what their replies say ------------------------ */

/* mg KEY flags*            EN | HD flags* | VA SIZE flags* + value
 * 	ms KEY SIZE flags*       HD | NS | EX | NF, flags*
 * 	md KEY flags*            HD | EX | NF, flags*
 * 	ma KEY flags*            HD | VA | NS | EX | NF, flags*
 *
 * A flag is one letter with its token right behind it. Pure; slices point into the line. */

enum { MC_META_FLAGS_MAX = 24 };

/* The flags of a line, in its order. */
struct mc_flags {
	struct slice v[MC_META_FLAGS_MAX]; /* letter and token */
	uint32_t n;
};

/* False: more than there is room for. */
bool mc_flags_split(struct slice text, struct mc_flags *out);
/* The token behind this letter (perhaps empty), or NULL. *room is its memory. */
const struct slice *mc_flags_find(const struct mc_flags *f, char letter, struct slice *room);
static inline bool mc_flags_has(const struct mc_flags *f, char letter)
{
	struct slice token;
	return mc_flags_find(f, letter, &token) != NULL;
}

/* Append `key` in base64, as a command with the flag b names it. */
void mc_put_base64(struct slice key, struct scratch *out);

/* What a reply says. */
struct mc_item {
	char code[2];	    /* VA, HD, EN, NS, NF, EX; zero: an error              */
	struct slice value; /* VA: with the CRLF behind it                         */
	struct slice flags; /* the text behind code and size                       */
	uint64_t size;	    /* s, or of the value                                  */
	uint64_t cas;	    /* c                                                   */
	uint32_t client;    /* f                                                   */
	int64_t ttl;	    /* t: seconds left; -1: for ever                       */
	bool won, leased;   /* W: we are to fill it; Z: somebody else is           */
	bool stale;	    /* X                                                   */
};

void mc_item_parse(struct slice reply, struct mc_item *out);
static inline bool mc_item_is(const struct mc_item *i, const char *code)
{
	return memcmp(i->code, code, 2) == 0;
}
/* Somebody's promise to put a value there, made by `mg N`: no value, whatever a classic command
 * says of it. A stale value is one. */
static inline bool mc_item_is_placeholder(const struct mc_item *i)
{
	return (i->won || i->leased) && !i->stale && i->size == 0;
}
static inline bool mc_item_is_hit(const struct mc_item *i)
{
	return (mc_item_is(i, "VA") || mc_item_is(i, "HD")) && !mc_item_is_placeholder(i);
}

#endif

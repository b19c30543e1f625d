/* codec_mc_types.h - the commands, limits and parser state that the memcached codec shares.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_TYPES_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_TYPES_H

#include <endian.h>

#include "common/base/scratch.h"
#include "common/base/slice.h"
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

/* A flag of `ms` is no number, but the length of the body is, which a blank in the key moves there.
 */
static inline bool mc_is_shifted_length(struct slice flag)
{
	return flag.n > 0 && flag.p[0] >= '0' && flag.p[0] <= '9';
}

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

#endif

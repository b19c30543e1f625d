/* codec_resp_types.h - the limits and small helpers that all files of the Redis codec use.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_TYPES_H
#define TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_TYPES_H

#include "common/model/pool/own_names.h"
#include "common/proto/redis/resp_commands.h"

enum {
	RESP_INLINE_MAX = 65536, /* a request typed as a line; redis' own limit */
	RESP_ERROR_MAX = 1024,	 /* an error text of ours                       */
	RESP_MULTIBULK_MAX = 1024 * 1024,
};

static inline bool resp_key_is_ours(struct slice key)
{
	return key.n >= sizeof(RESP_OWN_PREFIX) - 1 &&
	       memcmp(key.p, RESP_OWN_PREFIX, sizeof(RESP_OWN_PREFIX) - 1) == 0;
}

/* --- requests ------------------------------------------------------------------------------ */

/* What separates words on a line, '\n' included: the C locale's isspace(). */
static inline bool resp_is_blank(char c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

/* One digit or two and their CRLF, in canonical form and all here, as in nearly every header: how
 * many bytes of p[0..n) they take. 0: anything else, which may be as good. */
static inline size_t resp_short_number(const char *p, size_t n, uint64_t *value_out)
{
	if (n < 4) return 0;
	unsigned first = (unsigned)(p[0] - '0'), second = (unsigned)(p[1] - '0');
	if (first > 9) return 0;
	if (p[1] == '\r' && p[2] == '\n') {
		*value_out = first;
		return 3;
	}
	if (first == 0 || second > 9 || p[2] != '\r' || p[3] != '\n') return 0;
	*value_out = first * 10 + second;
	return 4;
}

/* An argument with the "$3\r\n" before it and the line end behind. The request was canonical, so
 * both are where they must be. */
static inline struct slice resp_whole_argument(struct slice s)
{
	size_t head = 4;
	for (size_t n = s.n; n >= 10; n /= 10) head++;
	return (struct slice){ s.p - head, head + s.n + 2 };
}

#endif

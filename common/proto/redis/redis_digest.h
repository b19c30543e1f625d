/* redis_digest.h - send one of our own scripts by its digest.
 *
 * We build each request as an EVAL with the script's text. The sender keeps the EVAL, but first
 * sends the equivalent EVALSHA. If the server does not have the script, or refuses EVALSHA, nothing
 * has run. The sender then sends the EVAL, which also loads the script. So we never send SCRIPT
 * LOAD, and need no ACL permission for it. After SCRIPT FLUSH or a restart, a script costs only one
 * extra round trip.
 *
 * Threads:   a struct redis_digests belongs to one thread.
 * Ownership: nothing is allocated; requests are appended to the caller's buffer.
 * Errors:    enum redis_digest_answer.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_DIGEST_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_DIGEST_H

#include "common/base/scratch.h"

enum { REDIS_DIGEST_CHARS = 40, REDIS_DIGESTS_KEPT = 16 };

/* A cache of recently computed digests. A zeroed struct is empty. */
struct redis_digests {
	uint32_t count;
	struct {
		uint64_t text_hash;
		char digits[REDIS_DIGEST_CHARS];
	} kept[REDIS_DIGESTS_KEPT];
};

/* The SHA-1 by which Redis knows this script. No NUL follows the digits. */
void redis_digest_compute(struct slice text, char digits_out[REDIS_DIGEST_CHARS]);

/* Append `eval` as an EVALSHA. `eval` is one of our own EVAL requests. It may be just the start of
 * the request, as long as it includes the script's whole text. */
void redis_digest_put(struct scratch *out, struct redis_digests *digests, struct slice eval);

enum redis_digest_answer {
	DIGEST_RAN,	/* the script's reply, or an error other than the two below */
	DIGEST_UNKNOWN, /* the server does not have the script: send EVAL this time */
	DIGEST_REFUSED, /* the server refuses EVALSHA: send EVAL from now on */
};

enum redis_digest_answer redis_digest_read(struct slice reply);

#endif

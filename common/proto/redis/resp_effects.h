/* resp_effects.h - what a write has done to one of its keys, as far as its words and reply tell.
 *
 * If two copies have each missed a write, the later one stays. A command that has only read the key
 * must not count as that write.
 *
 * Threads:   any.
 * Ownership: arguments are borrowed.
 * Errors:    none. Each reply must be whole and legal.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_EFFECTS_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_EFFECTS_H

#include "common/proto/codec.h"

/* Of several commands the largest counts. */
enum resp_effect {
	EFFECT_NONE,
	EFFECT_UNKNOWN,	 /* perhaps nothing, or only the lifetime */
	EFFECT_CHANGES,	 /* the new value depends on the old one */
	EFFECT_REPLACES, /* the old value plays no part */
};

/* Nil, 0, -1 or an empty list. */
static inline bool resp_reply_is_blank(struct slice reply)
{
	return reply.n >= 3 && reply.n <= 5 && reply.p[0] != '+' &&
	       (reply.p[0] == '_' || reply.p[1] == '0' || reply.p[1] == '-');
}

/* On key number `key` of the command `sent`. `is_blank`: of its reply. */
enum resp_effect resp_effect_of(const struct op_info *info, struct slice sent, uint32_t key,
				bool is_blank);

/* A bit for each of the first 64 commands of a transaction whose reply is blank, or an error. */
uint64_t resp_blank_results(struct slice sent, struct slice reply);
/* Of the transaction `sent` on this key. `p` is a parser of the caller's own. */
enum resp_effect resp_transaction_effect(struct parser *p, const struct codec_limits *limits,
					 struct slice sent, uint64_t blanks, struct slice key);

/* Such writes give the same value in any order. */
bool resp_only_counts(const struct op_info *info);
/* A script may have written before it ends in an error. */
bool resp_runs_script(const struct op_info *info);

#endif

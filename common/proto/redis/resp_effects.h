/* resp_effects.h - what a write has done to one of its keys, judged by its arguments and reply.
 *
 * Healing stores hints for the writes that a replica has missed. A command that has only read the
 * key, or whose client was told that nothing happened, does not count.
 *
 * Threads:   any.
 * Ownership: arguments are borrowed.
 * Errors:    none. Each reply must be whole and legal.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_EFFECTS_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_EFFECTS_H

#include "common/proto/codec.h"

enum resp_effect {
	EFFECT_NONE,
	EFFECT_CREATES,	 /* it does nothing if the key exists */
	EFFECT_CHANGES,	 /* the new value may depend on the old one */
	EFFECT_REPLACES, /* the old value does not matter */
	EFFECT_DELETES,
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

/* A bit for each of the first 64 commands of a transaction whose reply is blank. */
uint64_t resp_blank_results(struct slice sent, struct slice reply);
/* Of the transaction `sent` on this key. EFFECT_CREATES also if it may have created the key and has
 * changed it too, or has tried to create it and has only set its TTL. `p` is a parser of the
 * caller's own. */
enum resp_effect resp_transaction_effect(struct parser *p, const struct codec_limits *limits,
					 struct slice sent, uint64_t blanks, struct slice key);

/* True if the write does harm when it runs and its client does not get the reply: a pop loses its
 * element, SET NX blocks its own retry, and the retry of LTRIM removes other elements. Scripts
 * count too. */
bool resp_needs_reply(const struct op_info *info, struct slice sent);
/* True if the write has a condition that may leave an existing value alone. Clients take and
 * release locks with such writes. */
bool resp_may_keep_value(const struct command *cmd);
/* A script may have written before it ends in an error. */
bool resp_runs_script(const struct op_info *info);

#endif

/* resp_effects.h - what a write has done to one of its keys, judged by its arguments and reply.
 *
 * Healing, the background repair of racks, stores hints for the writes that a replica has missed. A
 * command that has only read the key, or whose client was told that nothing happened, needs no
 * hint.
 *
 * Threads:   any.
 * Ownership: arguments are borrowed.
 * Errors:    none. Each reply must be complete and valid.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_EFFECTS_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_EFFECTS_H

#include "common/proto/codec.h"

enum resp_effect {
	EFFECT_NONE,
	EFFECT_CREATES,	 /* the write does nothing if the key exists */
	EFFECT_CHANGES,	 /* the new value may depend on the old one */
	EFFECT_REPLACES, /* the old value does not matter */
	EFFECT_DELETES,
};

/* True for nil, 0, -1 or an empty list. Such a "blank" reply often means that nothing happened. */
static inline bool resp_reply_is_blank(struct slice reply)
{
	return reply.n >= 3 && reply.n <= 5 && reply.p[0] != '+' &&
	       (reply.p[0] == '_' || reply.p[1] == '0' || reply.p[1] == '-');
}

/* The effect of the command `sent` on its key number `key`. `is_blank`: its reply is blank. */
enum resp_effect resp_effect_of(const struct op_info *info, struct slice sent, uint32_t key,
				bool is_blank);

/* A bit for each of the first 64 commands of a transaction whose reply is blank. */
uint64_t resp_blank_results(struct slice sent, struct slice reply);
/* The effect of the transaction `sent` on this key. The result is also EFFECT_CREATES in two more
 * cases: the transaction may have created the key and has changed it too, or it has tried to create
 * the key and has only set its TTL. `p` is a spare parser of the caller. */
enum resp_effect resp_transaction_effect(struct parser *p, const struct codec_limits *limits,
					 struct slice sent, uint64_t blanks, struct slice key);

/* True if it does harm to run the write without delivering its reply. For example, a pop loses its
 * element, SET NX makes its own retry fail, and a retry of LTRIM removes more elements. True for
 * scripts, too. */
bool resp_needs_reply(const struct op_info *info, struct slice sent);
/* True if the write has a condition that may leave an existing value unchanged. Clients take and
 * release locks with such writes. */
bool resp_may_keep_value(const struct command *cmd);
/* A script may have written before it ends in an error. */
bool resp_runs_script(const struct op_info *info);

#endif

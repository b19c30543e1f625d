/* resp_effects.h - what a write has done to one of its keys, judged by its arguments and reply.
 *
 * With racks, each key has several replicas. When a replica misses a write, the proxy stores a
 * hint: a record that the key needs repair. No hint is needed if the command has only read the key,
 * or if its reply says that nothing happened.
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
	EFFECT_CREATES,	 /* the command writes only if the key is absent, as SET NX does */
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

/* Returns the effect of the command `sent` on one of its keys. `key` is the index of that key.
 * `is_blank` is resp_reply_is_blank() of the command's reply. */
enum resp_effect resp_effect_of(const struct op_info *info, struct slice sent, uint32_t key,
				bool is_blank);

/* Returns a bit mask for the first 64 commands of a transaction. A bit is set if that command's
 * reply is blank. */
uint64_t resp_blank_results(struct slice sent, struct slice reply);
/* The combined effect of the transaction `sent` on this key. `blanks` comes from
 * resp_blank_results(), and `p` is a spare parser of the caller.
 *
 * An attempt to take a lock, as with SETNX and EXPIRE, counts as EFFECT_CREATES even if it fails.
 * Otherwise the loser's EXPIRE would give EFFECT_CHANGES, and the repair of the key could overwrite
 * the winner's lock. Two patterns count as such an attempt:
 * - one command may have created the key, and another has changed the key;
 * - one command has failed to create the key, and the others have only set its TTL. */
enum resp_effect resp_transaction_effect(struct parser *p, const struct codec_limits *limits,
					 struct slice sent, uint64_t blanks, struct slice key);

/* A write may run on the server although its reply never reaches the client. Returns true if losing
 * the reply of this write would do harm. For example:
 * - After LPOP, the element would be lost.
 * - After SET NX, the client's retry would fail.
 * - After LTRIM, the client's retry would remove more elements.
 * Also true for EVAL, EVALSHA and FCALL. */
bool resp_needs_reply(const struct op_info *info, struct slice sent);
/* True if the write is conditional, and so may leave an existing value unchanged. Clients take and
 * release locks with such writes. */
bool resp_may_keep_value(const struct command *cmd);
/* True for a write of a string that succeeds if the key is absent, but may fail if it exists. */
bool resp_takes_lock(const struct command *cmd);
/* True if the command runs a script. Unlike other commands, a script that returns an error may
 * still have changed data. */
bool resp_runs_script(const struct op_info *info);

#endif

#include "common/proto/redis/resp_effects.h"

#include <string.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_commands.h"

enum { BLANK_BITS = 64 };

enum write_kind {
	KIND_CHANGES, /* all that the table does not name */
	KIND_REPLACES,
	KIND_SET,
	KIND_IDLE_IF_BLANK,
	KIND_UNSURE_IF_BLANK,
	KIND_UNSURE, /* with any reply */
	KIND_LIFETIME,
	KIND_POPS_ONE_OF,
	KIND_STORES_IN_FIRST, /* the other keys are read */
	KIND_STORES_IN_SECOND,
};

/* clang-format off */
static const uint8_t kinds[RESP_COUNT] = {
	[RESP_SET] = KIND_SET,

	[RESP_SETEX] = KIND_REPLACES, [RESP_PSETEX] = KIND_REPLACES, [RESP_GETSET] = KIND_REPLACES,
	[RESP_MSET] = KIND_REPLACES, [RESP_RESTORE] = KIND_REPLACES, [RESP_DEL] = KIND_REPLACES,
	[RESP_UNLINK] = KIND_REPLACES,

	[RESP_SETNX] = KIND_IDLE_IF_BLANK, [RESP_MSETNX] = KIND_IDLE_IF_BLANK,
	[RESP_GETDEL] = KIND_IDLE_IF_BLANK, [RESP_RENAMENX] = KIND_IDLE_IF_BLANK,
	[RESP_HSETNX] = KIND_IDLE_IF_BLANK, [RESP_HDEL] = KIND_IDLE_IF_BLANK,
	[RESP_LPOP] = KIND_IDLE_IF_BLANK, [RESP_RPOP] = KIND_IDLE_IF_BLANK,
	[RESP_LMOVE] = KIND_IDLE_IF_BLANK, [RESP_RPOPLPUSH] = KIND_IDLE_IF_BLANK,
	[RESP_LPUSHX] = KIND_IDLE_IF_BLANK, [RESP_RPUSHX] = KIND_IDLE_IF_BLANK,
	[RESP_LINSERT] = KIND_IDLE_IF_BLANK, [RESP_LREM] = KIND_IDLE_IF_BLANK,
	[RESP_SADD] = KIND_IDLE_IF_BLANK, [RESP_SREM] = KIND_IDLE_IF_BLANK,
	[RESP_SMOVE] = KIND_IDLE_IF_BLANK, [RESP_ZREM] = KIND_IDLE_IF_BLANK,
	[RESP_ZPOPMIN] = KIND_IDLE_IF_BLANK, [RESP_ZPOPMAX] = KIND_IDLE_IF_BLANK,
	[RESP_ZREMRANGEBYLEX] = KIND_IDLE_IF_BLANK, [RESP_ZREMRANGEBYRANK] = KIND_IDLE_IF_BLANK,
	[RESP_ZREMRANGEBYSCORE] = KIND_IDLE_IF_BLANK, [RESP_PFADD] = KIND_IDLE_IF_BLANK,
	[RESP_XACK] = KIND_IDLE_IF_BLANK, [RESP_XDEL] = KIND_IDLE_IF_BLANK,
	[RESP_XTRIM] = KIND_IDLE_IF_BLANK, [RESP_XADD] = KIND_IDLE_IF_BLANK,

	[RESP_ZADD] = KIND_UNSURE_IF_BLANK, [RESP_GEOADD] = KIND_UNSURE_IF_BLANK,
	[RESP_XGROUP_CREATECONSUMER] = KIND_UNSURE_IF_BLANK,
	[RESP_XGROUP_DELCONSUMER] = KIND_UNSURE_IF_BLANK,
	[RESP_XGROUP_DESTROY] = KIND_UNSURE_IF_BLANK, [RESP_HSETEX] = KIND_UNSURE_IF_BLANK,

	[RESP_EVAL] = KIND_UNSURE, [RESP_EVALSHA] = KIND_UNSURE, [RESP_FCALL] = KIND_UNSURE,
	[RESP_LTRIM] = KIND_UNSURE, [RESP_BITFIELD] = KIND_UNSURE, [RESP_XCLAIM] = KIND_UNSURE,
	[RESP_XAUTOCLAIM] = KIND_UNSURE, [RESP_HGETDEL] = KIND_UNSURE, [RESP_HGETEX] = KIND_UNSURE,
	[RESP_HEXPIRE] = KIND_UNSURE, [RESP_HPEXPIRE] = KIND_UNSURE, [RESP_HEXPIREAT] = KIND_UNSURE,
	[RESP_HPEXPIREAT] = KIND_UNSURE, [RESP_HPERSIST] = KIND_UNSURE,

	[RESP_EXPIRE] = KIND_LIFETIME, [RESP_PEXPIRE] = KIND_LIFETIME,
	[RESP_EXPIREAT] = KIND_LIFETIME, [RESP_PEXPIREAT] = KIND_LIFETIME,
	[RESP_PERSIST] = KIND_LIFETIME, [RESP_GETEX] = KIND_LIFETIME,

	[RESP_LMPOP] = KIND_POPS_ONE_OF, [RESP_ZMPOP] = KIND_POPS_ONE_OF,
	[RESP_XREADGROUP] = KIND_POPS_ONE_OF,

	[RESP_SINTERSTORE] = KIND_STORES_IN_FIRST, [RESP_SUNIONSTORE] = KIND_STORES_IN_FIRST,
	[RESP_SDIFFSTORE] = KIND_STORES_IN_FIRST, [RESP_ZINTERSTORE] = KIND_STORES_IN_FIRST,
	[RESP_ZUNIONSTORE] = KIND_STORES_IN_FIRST, [RESP_ZDIFFSTORE] = KIND_STORES_IN_FIRST,
	[RESP_ZRANGESTORE] = KIND_STORES_IN_FIRST, [RESP_GEOSEARCHSTORE] = KIND_STORES_IN_FIRST,
	[RESP_BITOP] = KIND_STORES_IN_FIRST, [RESP_PFMERGE] = KIND_STORES_IN_FIRST,

	[RESP_COPY] = KIND_STORES_IN_SECOND, [RESP_SORT] = KIND_STORES_IN_SECOND,
	[RESP_GEORADIUS] = KIND_STORES_IN_SECOND, [RESP_GEORADIUSBYMEMBER] = KIND_STORES_IN_SECOND,
};
/* clang-format on */

/* A key or a value can look like the option. That makes a sure effect an unknown one. */
static bool has_word(struct slice sent, const char *word)
{
	const size_t n = strlen(word);
	const char start[] = { '\n', '$', (char)('0' + n), '\r', '\n' };
	for (const char *at; (at = memmem(sent.p, sent.n, start, sizeof(start))) != NULL;) {
		at += sizeof(start);
		sent = (struct slice){ at, sent.n - (size_t)(at - sent.p) };
		if (sent.n >= n && resp_is((struct slice){ at, n }, word)) return true;
	}
	return false;
}

/* With GET, the reply does not say whether a condition was met. */
static enum resp_effect effect_of_set(struct slice sent, bool is_blank)
{
	if (!has_word(sent, "get")) return is_blank ? EFFECT_NONE : EFFECT_REPLACES;
	return is_blank || has_word(sent, "nx") ? EFFECT_UNKNOWN : EFFECT_REPLACES;
}

enum resp_effect resp_effect_of(const struct op_info *info, struct slice sent, uint32_t key,
				bool is_blank)
{
	if (info->access != OP_WRITE) return EFFECT_NONE;
	/* Commands that servers have taught the proxy have ids beyond the table. */
	switch (info->id < RESP_COUNT ? (enum write_kind)kinds[info->id] : KIND_UNSURE) {
	case KIND_REPLACES: return EFFECT_REPLACES;
	case KIND_SET: return effect_of_set(sent, is_blank);
	case KIND_IDLE_IF_BLANK: return is_blank ? EFFECT_NONE : EFFECT_CHANGES;
	case KIND_UNSURE_IF_BLANK: return is_blank ? EFFECT_UNKNOWN : EFFECT_CHANGES;
	case KIND_UNSURE: return EFFECT_UNKNOWN;
	case KIND_LIFETIME:
	case KIND_POPS_ONE_OF: return is_blank ? EFFECT_NONE : EFFECT_UNKNOWN;
	case KIND_STORES_IN_FIRST: return key == 0 ? EFFECT_CHANGES : EFFECT_NONE;
	case KIND_STORES_IN_SECOND:
		return key == 0 ? EFFECT_NONE : is_blank ? EFFECT_UNKNOWN : EFFECT_CHANGES;
	case KIND_CHANGES: break;
	}
	return EFFECT_CHANGES;
}

uint64_t resp_blank_results(struct slice sent, struct slice reply)
{
	struct resp_cursor rest;
	uint64_t blanks = 0;
	if (!resp_enter(resp_exec_result(sent, reply), &rest)) return UINT64_MAX;
	for (uint32_t i = 0; i < BLANK_BITS && rest.left > 0; i++) {
		const struct slice result = resp_next(&rest);
		if (resp_reply_is_blank(result) || resp_is_error(result))
			blanks |= UINT64_C(1) << i;
	}
	return blanks;
}

enum resp_effect resp_transaction_effect(struct parser *p, const struct codec_limits *limits,
					 struct slice sent, uint64_t blanks, struct slice key)
{
	enum resp_effect most = EFFECT_NONE;
	struct command cmd;
	resp_next_command(p, limits, &sent, &cmd); /* MULTI */
	const char *start = sent.p;
	for (uint32_t n = 0; resp_next_command(p, limits, &sent, &cmd); n++, start = sent.p) {
		const struct slice text = { start, (size_t)(sent.p - start) };
		for (uint32_t i = 0; i < cmd.key_count; i++) {
			if (!slice_eq(command_key(&cmd, i), key)) continue;
			enum resp_effect effect = resp_effect_of(
			    cmd.info, text, i, n < BLANK_BITS && ((blanks >> n) & 1));
			if (n >= BLANK_BITS && effect != resp_effect_of(cmd.info, text, i, true))
				effect = EFFECT_UNKNOWN;
			if (effect > most) most = effect;
		}
	}
	return most;
}

bool resp_only_counts(const struct op_info *info)
{
	return info->id == RESP_INCR || info->id == RESP_INCRBY || info->id == RESP_DECR ||
	       info->id == RESP_DECRBY || info->id == RESP_HINCRBY;
}

bool resp_runs_script(const struct op_info *info)
{
	return info->id == RESP_EVAL || info->id == RESP_EVALSHA || info->id == RESP_FCALL;
}

#include "common/proto/redis/resp_effects.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_commands.h"

enum { BLANK_BITS = 64 };

/* The kinds of write commands. A reply is "blank" if it is nil, 0, -1 or an empty list. "The client
 * needs the reply" means that losing the reply would do harm: see resp_needs_reply(). */
enum write_kind {
	KIND_CHANGES, /* the default; SADD counts as a change even if the member was there */
	KIND_REPLACES,
	KIND_DELETES,
	KIND_SET,
	KIND_IDLE_IF_BLANK, /* a blank reply means that nothing has changed, as with LPUSHX */
	KIND_TAKES,	    /* like KIND_IDLE_IF_BLANK, but the client needs the reply (LPOP) */
	KIND_CREATES,	    /* like KIND_TAKES, but it writes only if the key is absent (SETNX) */
	KIND_TELLS, /* may change the key even if the reply is blank; the client needs the reply */
	KIND_STORES_IN_FIRST, /* writes its first key, and only reads the others */
	KIND_STORES_IN_SECOND,
};

/* clang-format off */
static const uint8_t kinds[RESP_COUNT] = {
	[RESP_SET] = KIND_SET, [RESP_MSETEX] = KIND_SET,

	[RESP_SETEX] = KIND_REPLACES, [RESP_PSETEX] = KIND_REPLACES, [RESP_MSET] = KIND_REPLACES,
	[RESP_RESTORE] = KIND_REPLACES,

	[RESP_DEL] = KIND_DELETES, [RESP_UNLINK] = KIND_DELETES,

	[RESP_LPUSHX] = KIND_IDLE_IF_BLANK, [RESP_RPUSHX] = KIND_IDLE_IF_BLANK,
	[RESP_LINSERT] = KIND_IDLE_IF_BLANK, [RESP_XADD] = KIND_IDLE_IF_BLANK,
	[RESP_EXPIRE] = KIND_IDLE_IF_BLANK, [RESP_PEXPIRE] = KIND_IDLE_IF_BLANK,
	[RESP_EXPIREAT] = KIND_IDLE_IF_BLANK, [RESP_PEXPIREAT] = KIND_IDLE_IF_BLANK,
	[RESP_PERSIST] = KIND_IDLE_IF_BLANK, [RESP_GETEX] = KIND_IDLE_IF_BLANK,

	[RESP_SETNX] = KIND_CREATES, [RESP_MSETNX] = KIND_CREATES, [RESP_HSETNX] = KIND_TAKES,
	[RESP_RENAMENX] = KIND_TAKES, [RESP_GETDEL] = KIND_TAKES, [RESP_SMOVE] = KIND_TAKES,
	[RESP_LPOP] = KIND_TAKES, [RESP_RPOP] = KIND_TAKES, [RESP_LMPOP] = KIND_TAKES,
	[RESP_LMOVE] = KIND_TAKES, [RESP_RPOPLPUSH] = KIND_TAKES, [RESP_XREADGROUP] = KIND_TAKES,
	[RESP_ZPOPMIN] = KIND_TAKES, [RESP_ZPOPMAX] = KIND_TAKES, [RESP_ZMPOP] = KIND_TAKES,
	[RESP_LMOVEM] = KIND_TAKES, [RESP_ZMOVE] = KIND_TAKES, [RESP_ZMOVEMEMBER] = KIND_TAKES,
	[RESP_SADDEX] = KIND_TAKES, [RESP_PHSET] = KIND_TAKES, /* they may have conditions */
	[RESP_DELEX] = KIND_TAKES, [RESP_DELIFEQ] = KIND_TAKES, /* they release locks */

	[RESP_EVAL] = KIND_TELLS, [RESP_EVALSHA] = KIND_TELLS, [RESP_FCALL] = KIND_TELLS,
	[RESP_GETSET] = KIND_TELLS, [RESP_HGETDEL] = KIND_TELLS, [RESP_XCLAIM] = KIND_TELLS,
	[RESP_XAUTOCLAIM] = KIND_TELLS,
	[RESP_INCREX] = KIND_TELLS, /* its reply tells the client whether a limit was hit */
	[RESP_ZREM] = KIND_TELLS, [RESP_SREM] = KIND_TELLS, /* job queues use them to claim a job */
	[RESP_RENAME] = KIND_TELLS, /* a retry would overwrite the value just renamed */
	/* a retry would remove more */
	[RESP_LTRIM] = KIND_TELLS, [RESP_ZREMRANGEBYRANK] = KIND_TELLS,

	[RESP_SINTERSTORE] = KIND_STORES_IN_FIRST, [RESP_SUNIONSTORE] = KIND_STORES_IN_FIRST,
	[RESP_SDIFFSTORE] = KIND_STORES_IN_FIRST, [RESP_ZINTERSTORE] = KIND_STORES_IN_FIRST,
	[RESP_ZUNIONSTORE] = KIND_STORES_IN_FIRST, [RESP_ZDIFFSTORE] = KIND_STORES_IN_FIRST,
	[RESP_ZRANGESTORE] = KIND_STORES_IN_FIRST, [RESP_GEOSEARCHSTORE] = KIND_STORES_IN_FIRST,
	[RESP_BITOP] = KIND_STORES_IN_FIRST, [RESP_PFMERGE] = KIND_STORES_IN_FIRST,

	[RESP_COPY] = KIND_STORES_IN_SECOND, [RESP_SORT] = KIND_STORES_IN_SECOND,
	[RESP_GEORADIUS] = KIND_STORES_IN_SECOND, [RESP_GEORADIUSBYMEMBER] = KIND_STORES_IN_SECOND,
};
/* clang-format on */

enum set_option { SET_NX = 1, SET_XX = 2, SET_GET = 4, SET_COMPARES = 8, SET_IF_OTHER = 16 };

static bool is_comparison(struct slice option)
{
	return resp_is(option, "ifeq") || resp_is(option, "ifne") || resp_is(option, "ifdeq") ||
	       resp_is(option, "ifdne");
}

/* Returns the options of SET or MSETEX, as a set of enum set_option. This runs for every SET that
 * is replicated to racks, so the SET's value is skipped, not scanned. */
static unsigned options_of_set(const struct op_info *info, struct slice sent)
{
	struct resp_cursor words;
	unsigned options = 0;
	uint64_t pairs = 1;
	if (!resp_enter(sent, &words) || words.left <= 3) return 0;
	resp_next(&words);
	if (info->id == RESP_MSETEX) resp_count(resp_text(resp_next(&words)), INT32_MAX, &pairs);
	for (uint64_t i = 0; i < 2 * pairs && words.left > 0; i++) resp_next(&words);
	while (words.left > 0) {
		const struct slice word = resp_text(resp_next(&words));
		if (resp_is(word, "ifne") || resp_is(word, "ifdne")) options |= SET_IF_OTHER;
		if (resp_is(word, "nx")) options |= SET_NX;
		else if (resp_is(word, "xx")) options |= SET_XX;
		else if (resp_is(word, "get")) options |= SET_GET;
		else if (is_comparison(word) && resp_next(&words).n > 0) options |= SET_COMPARES;
	}
	return options;
}

/* The proxy knows some commands only from a server's reply to COMMAND, and not from its built-in
 * table. Those commands get KIND_TELLS, the most cautious kind. */
static enum write_kind kind_of(const struct op_info *info)
{
	return info->id < RESP_COUNT && info->id != RESP_LEARNT ? kinds[info->id] : KIND_TELLS;
}

/* A conditional SET does not count as replacing the value, because the condition may be true on one
 * replica and false on another. A nil reply normally means that the condition was false. But with
 * the option GET, nil only means that the key had no old value, so the SET may have written. */
static enum resp_effect effect_of_set(unsigned options, bool is_blank)
{
	if (is_blank && !(options & SET_GET)) return EFFECT_NONE;
	if (options & SET_NX) return EFFECT_CREATES;
	return options != 0 ? EFFECT_CHANGES : EFFECT_REPLACES;
}

enum resp_effect resp_effect_of(const struct op_info *info, struct slice sent, uint32_t key,
				bool is_blank)
{
	if (info->access != OP_WRITE) return EFFECT_NONE;
	switch (kind_of(info)) {
	case KIND_REPLACES: return EFFECT_REPLACES;
	case KIND_DELETES: return EFFECT_DELETES;
	case KIND_SET: return effect_of_set(options_of_set(info, sent), is_blank);
	case KIND_CREATES: return is_blank ? EFFECT_NONE : EFFECT_CREATES;
	case KIND_IDLE_IF_BLANK:
	case KIND_TAKES: return is_blank ? EFFECT_NONE : EFFECT_CHANGES;
	case KIND_STORES_IN_FIRST: return key == 0 ? EFFECT_CHANGES : EFFECT_NONE;
	case KIND_STORES_IN_SECOND: return key == 0 ? EFFECT_NONE : EFFECT_CHANGES;
	case KIND_TELLS:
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
		if (resp_reply_is_blank(resp_next(&rest))) blanks |= UINT64_C(1) << i;
	}
	return blanks;
}

static bool sets_ttl(const struct op_info *info)
{
	return info->id == RESP_EXPIRE || info->id == RESP_PEXPIRE || info->id == RESP_EXPIREAT ||
	       info->id == RESP_PEXPIREAT;
}

enum resp_effect resp_transaction_effect(struct parser *p, const struct codec_limits *limits,
					 struct slice sent, uint64_t blanks, struct slice key)
{
	enum resp_effect most = EFFECT_NONE;
	bool has_created = false, has_tried = false, changes_value = false;
	struct command cmd;
	resp_next_command(p, limits, &sent, &cmd); /* MULTI */
	const char *start = sent.p;
	for (uint32_t n = 0; resp_next_command(p, limits, &sent, &cmd); n++, start = sent.p) {
		const struct slice text = { start, (size_t)(sent.p - start) };
		for (uint32_t i = 0; i < cmd.key_count; i++) {
			if (!slice_eq(command_key(&cmd, i), key)) continue;
			enum resp_effect effect = resp_effect_of(
			    cmd.info, text, i, n < BLANK_BITS && ((blanks >> n) & 1));
			if (n >= BLANK_BITS && effect != EFFECT_CREATES &&
			    effect != resp_effect_of(cmd.info, text, i, true))
				effect = EFFECT_CHANGES;
			has_created |= effect == EFFECT_CREATES;
			has_tried |= resp_effect_of(cmd.info, text, i, false) == EFFECT_CREATES;
			changes_value |= effect == EFFECT_CHANGES && !sets_ttl(cmd.info);
			if (effect > most || effect == EFFECT_REPLACES) most = effect;
		}
	}
	/* A client may take a lock with SETNX and EXPIRE in one transaction. Because of the EXPIRE,
	 * `most` is then EFFECT_CHANGES, whether the SETNX has succeeded or not. Return
	 * EFFECT_CREATES instead. But keep EFFECT_CHANGES if the SETNX has failed and another
	 * command has changed the value. */
	const bool may_be_lock = has_created || (has_tried && !changes_value);
	return most == EFFECT_CHANGES && may_be_lock ? EFFECT_CREATES : most;
}

bool resp_needs_reply(const struct op_info *info, struct slice sent)
{
	const enum write_kind kind = kind_of(info);
	if (kind == KIND_SET) return (options_of_set(info, sent) & ~(unsigned)SET_XX) != 0;
	return info->access == OP_WRITE &&
	       (kind == KIND_TAKES || kind == KIND_CREATES || kind == KIND_TELLS);
}

bool resp_may_keep_value(const struct command *cmd)
{
	switch (cmd->info->id) {
	case RESP_SET:
	case RESP_MSETEX:
		return (options_of_set(cmd->info, cmd->head) & (SET_NX | SET_COMPARES)) != 0;
	case RESP_SETNX:
	case RESP_MSETNX:
	case RESP_HSETNX:
	case RESP_DELEX:
	case RESP_DELIFEQ: return true;
	default: return false;
	}
}

bool resp_takes_lock(const struct command *cmd)
{
	const uint16_t id = cmd->info->id;
	if (id == RESP_SET || id == RESP_MSETEX)
		return (options_of_set(cmd->info, cmd->head) & (SET_NX | SET_IF_OTHER)) != 0;
	return id == RESP_SETNX || id == RESP_MSETNX;
}

bool resp_runs_script(const struct op_info *info)
{
	return info->id == RESP_EVAL || info->id == RESP_EVALSHA || info->id == RESP_FCALL;
}

#include "common/proto/redis/resp_racks.h"

#include <stdckdint.h>
#include <xxhash.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_commands.h"

/* --- commands -------------------------------------------------------------------------------- */

/* Returns how many words the XADD option at argv[i] takes, including its name. Returns 0 if that
 * word is not an option, and so must be the ID. */
static uint32_t xadd_option_length(const struct command *cmd, uint32_t i)
{
	static const struct {
		const char *word;
		uint32_t length;
	} options[] = { { "nomkstream", 1 }, { "keepref", 1 },	{ "delref", 1 }, { "acked", 1 },
			{ "limit", 2 },	     { "idmpauto", 2 }, { "idmp", 3 } };
	const struct slice word = cmd->argv[i];
	if (resp_is(word, "maxlen") || resp_is(word, "minid")) {
		const struct slice next = i + 1 < cmd->argc ? cmd->argv[i + 1] : SLICE("");
		return slice_eq(next, SLICE("~")) || slice_eq(next, SLICE("=")) ? 3 : 2;
	}
	for (size_t k = 0; k < sizeof(options) / sizeof(options[0]); k++)
		if (resp_is(word, options[k].word)) return options[k].length;
	return 0;
}

static bool xadd_takes_id_from_clock(const struct command *cmd)
{
	uint32_t i = 2, length;
	while (i < cmd->argc && (length = xadd_option_length(cmd, i)) > 0) i += length;
	return i < cmd->argc && slice_eq(cmd->argv[i], SLICE("*"));
}

bool resp_may_make_racks_differ(const struct op_info *info)
{
	return info->id == RESP_SPOP || info->id == RESP_XADD || info->id == RESP_XCLAIM ||
	       info->id == RESP_XAUTOCLAIM;
}

const char *resp_why_racks_differ(const struct command *cmd)
{
	enum { MIN_IDLE_TIME = 4 };
	switch (cmd->info->id) {
	case RESP_SPOP: return "each replica would pop different members; use SRANDMEMBER and SREM";
	case RESP_XADD:
		return xadd_takes_id_from_clock(cmd)
			   ? "with * each replica would choose a different ID; give an ID"
			   : NULL;
	case RESP_XCLAIM:
	case RESP_XAUTOCLAIM:
		return slice_eq(cmd->argv[MIN_IDLE_TIME], SLICE("0"))
			   ? NULL
			   : "each replica would judge the idle time by its own clock; give 0";
	default: return NULL;
	}
}

/* --- replies --------------------------------------------------------------------------------- */

/* Which part of a reply is equal on replicas that have the same data. */
enum sameness {
	SAME_BYTES,
	SAME_MEMBERS, /* the elements, in any order */
	SAME_PAIRS,   /* pairs of elements, in any order */
	SAME_SECONDS, /* a TTL, or a negative code */
	SAME_MS,
	SAME_TTLS,   /* a list of TTLs or negative codes */
	SAME_TYPE,   /* only the type of the reply, and whether it is empty */
	SAME_CURSOR, /* only the type, because each replica has its own cursors */
};

static const uint8_t sameness[RESP_COUNT] = {
	[RESP_SMEMBERS] = SAME_MEMBERS,
	[RESP_SINTER] = SAME_MEMBERS,
	[RESP_SUNION] = SAME_MEMBERS,
	[RESP_SDIFF] = SAME_MEMBERS,
	[RESP_HKEYS] = SAME_MEMBERS,
	[RESP_HVALS] = SAME_MEMBERS,
	[RESP_HGETALL] = SAME_PAIRS,
	[RESP_PHGETALL] = SAME_PAIRS,
	[RESP_TTL] = SAME_SECONDS,
	[RESP_EXPIRETIME] = SAME_SECONDS,
	[RESP_PTTL] = SAME_MS,
	[RESP_PEXPIRETIME] = SAME_MS,
	[RESP_HTTL] = SAME_TTLS,
	[RESP_HPTTL] = SAME_TTLS,
	[RESP_HEXPIRETIME] = SAME_TTLS,
	[RESP_HPEXPIRETIME] = SAME_TTLS,
	[RESP_STTL] = SAME_TTLS,
	[RESP_SPTTL] = SAME_TTLS,
	[RESP_SEXPIRETIME] = SAME_TTLS,
	[RESP_SPEXPIRETIME] = SAME_TTLS,
	[RESP_PHPREFIXES] = SAME_TYPE, /* it lists fields in each replica's own order */
	[RESP_SRANDMEMBER] = SAME_TYPE,
	[RESP_HRANDFIELD] = SAME_TYPE,
	[RESP_ZRANDMEMBER] = SAME_TYPE,
	[RESP_VRANDMEMBER] = SAME_TYPE,
	/* Each replica builds the graph of a vector set with its own random numbers. */
	[RESP_VSIM] = SAME_TYPE,
	[RESP_VLINKS] = SAME_TYPE,
	[RESP_VINFO] = SAME_TYPE,
	[RESP_ARINFO] = SAME_TYPE,
	[RESP_DUMP] = SAME_TYPE,
	[RESP_MEMORY_USAGE] = SAME_TYPE,
	[RESP_OBJECT_ENCODING] = SAME_TYPE,
	[RESP_OBJECT_FREQ] = SAME_TYPE,
	[RESP_OBJECT_IDLETIME] = SAME_TYPE,
	[RESP_OBJECT_REFCOUNT] = SAME_TYPE,
	[RESP_XPENDING] = SAME_TYPE,
	[RESP_XINFO_CONSUMERS] = SAME_TYPE,
	[RESP_XINFO_STREAM] = SAME_TYPE,
	[RESP_HSCAN] = SAME_CURSOR,
	[RESP_SSCAN] = SAME_CURSOR,
	[RESP_ZSCAN] = SAME_CURSOR,
	[RESP_PHSCAN] = SAME_CURSOR,
};

/* The proxy knows some commands only from a server's reply to COMMAND, and not from its built-in
 * table. The replies to those commands are compared byte by byte. */
static enum sameness sameness_of(const struct op_info *info)
{
	return info->id < RESP_COUNT ? (enum sameness)sameness[info->id] : SAME_BYTES;
}

bool resp_reply_has_cursor(const struct op_info *info)
{
	return sameness_of(info) == SAME_CURSOR;
}

static uint64_t digest_on(uint64_t digest, uint64_t more)
{
	return XXH3_64bits_withSeed(&more, sizeof(more), digest);
}

static bool has_elements(struct slice reply)
{
	return (reply.p[0] == '*' || reply.p[0] == '~' || reply.p[0] == '%') && !resp_is_nil(reply);
}

/* Add up the hashes of the elements, so that their order does not matter. */
static uint64_t digest_unordered(struct slice reply, bool has_pairs)
{
	uint64_t sum = 0;
	for (struct slice rest = resp_contents(reply); rest.n > 0;) {
		struct slice element = resp_next_value(&rest);
		if (has_pairs && rest.n > 0) element.n += resp_next_value(&rest).n;
		sum += XXH3_64bits(element.p, element.n);
	}
	return sum;
}

/* All TTLs get the same digest. The two negative codes, for "no such key" and "no TTL", get digests
 * of their own. */
static uint64_t digest_ttl(struct slice reply, int64_t unit_ms, int64_t *ms_out)
{
	int64_t number;
	if (!resp_integer(reply, &number) || number < 0) return XXH3_64bits(reply.p, reply.n);
	if (ckd_mul(ms_out, number, unit_ms)) *ms_out = INT64_MAX;
	return 0;
}

static uint64_t digest_ttls(struct slice reply)
{
	uint64_t digest = 0;
	int64_t ms;
	for (struct slice rest = resp_contents(reply); rest.n > 0;)
		digest = digest_on(digest, digest_ttl(resp_next_value(&rest), 1, &ms));
	return digest;
}

static uint64_t digest_type(struct slice reply)
{
	const bool is_empty = resp_is_nil(reply) || (has_elements(reply) && reply.p[1] == '0');
	return digest_on((uint8_t)reply.p[0], is_empty);
}

uint64_t resp_reply_digest(const struct op_info *info, struct slice reply, int64_t *ms_out)
{
	const enum sameness same = resp_is_error(reply) ? SAME_BYTES : sameness_of(info);
	*ms_out = 0;
	switch (same) {
	case SAME_MEMBERS:
	case SAME_PAIRS:
		if (has_elements(reply)) return digest_unordered(reply, same == SAME_PAIRS);
		break;
	case SAME_SECONDS: return digest_ttl(reply, 1000, ms_out);
	case SAME_MS: return digest_ttl(reply, 1, ms_out);
	case SAME_TTLS:
		if (has_elements(reply)) return digest_ttls(reply);
		break;
	case SAME_TYPE:
	case SAME_CURSOR: return digest_type(reply);
	case SAME_BYTES: break;
	}
	return XXH3_64bits(reply.p, reply.n);
}

uint64_t resp_result_digest(struct parser *p, const struct codec_limits *limits, struct slice sent,
			    struct slice result)
{
	struct command cmd;
	uint64_t digest = 0;
	int64_t ms;
	if (!has_elements(result)) return XXH3_64bits(result.p, result.n);
	struct slice rest = resp_contents(result);
	resp_next_command(p, limits, &sent, &cmd); /* MULTI */
	while (rest.n > 0 && resp_next_command(p, limits, &sent, &cmd))
		digest =
		    digest_on(digest, resp_reply_digest(cmd.info, resp_next_value(&rest), &ms));
	return XXH3_64bits_withSeed(rest.p, rest.n, digest);
}

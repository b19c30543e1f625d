/* resp_commands.h - the table of all Redis commands: arity, keys, replies, and whether a proxy can
 * forward them.
 *
 * The rows are in resp_commands.def. A row begins with its op_info, so that a pointer to one is a
 * pointer to the other.
 *
 * Threads:   any; the table is constant.
 * Ownership: static memory.
 * Errors:    a command that is not found is NULL.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_COMMANDS_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_COMMANDS_H

#include <endian.h>

#include "common/proto/codec.h"

/* op_info.shape: the reply types that are legal, as a mask. Errors always are. */
enum resp_reply {
	REPLY_T_STATUS = 1,
	REPLY_T_INT = 2,
	REPLY_T_BULK = 4, /* and verbatim strings                      */
	REPLY_T_NIL = 8,
	REPLY_T_MANY = 16,			    /* arrays, maps, sets                        */
	REPLY_T_NUM = 32,			    /* RESP3 doubles, booleans, big numbers      */
	REPLY_T_PONG = 64,			    /* exactly +PONG: the probe's                */
	REPLY_T_HELD = 128,			    /* four values: see resp_put_held()         */
	REPLY_T_EXEC = REPLY_T_HELD | REPLY_T_MANY, /* one for each command: resp_exec_result() */
	REPLY_T_FENCED = REPLY_T_HELD | REPLY_T_PONG, /* a value and an error: see resp_fence() */
	REPLY_T_SEVERAL = REPLY_T_HELD | REPLY_T_INT, /* one for each command */
};

/* How the keys are found among the arguments. */
enum resp_rule {
	RULE_NONE,
	RULE_RANGE,   /* first, last (from the end when negative), step                         */
	RULE_XX,      /* one key; Valkey's option XX changes the reply for a missing key */
	RULE_PAIRS,   /* the same, and the arguments must come out even                         */
	RULE_COPY,    /* a range, but DB needs `distribution: single`                           */
	RULE_MOVE,    /* a range, only with `distribution: single`                              */
	RULE_FLUSH,   /* no keys; the pool may forbid it                                        */
	RULE_CODE,    /* no keys; the pool may forbid scripts                                   */
	RULE_CONFIG,  /* no keys; the pool may forbid it                                        */
	RULE_UPKEEP,  /* no keys; for pools with one server and allow_config */
	RULE_ONE,     /* no keys; for pools with one server                                     */
	RULE_MOVABLE, /* no rule: for those below, other arguments say where the keys are       */
	RULE_SCRIPT,  /* their number at `last`; redis' texts of EVAL for a bad one             */
	RULE_ZSET,    /* the same, of ZUNION; a destination at `first`, if that is not 0        */
	RULE_POP,     /* the same, of LMPOP                                                     */
	RULE_CARD,    /* the same, of SINTERCARD                                                */
	RULE_MSETEX,  /* the same, each with a value; options follow them                       */
	RULE_SORT,    /* first, and behind STORE                                                */
	RULE_GEO,     /* first, and behind STORE or STOREDIST among the options from `last` on  */
	RULE_STREAMS, /* the first half of what follows STREAMS                                 */
	RULE_LEARNT,  /* as servers say: resp_learnt.h                                          */
	RULE_MAX
};

/* What a server that does not have the key would answer: for on_error: miss. */
enum resp_miss {
	MISS_NO, /* depends on the arguments, or not a read: the error is told */
	MISS_NIL,
	MISS_ZERO,
	MISS_GONE,    /* :-2, of TTL */
	MISS_UNTYPED, /* +none      */
	MISS_BLANK,   /* empty string */
	MISS_EMPTY,   /* empty array  */
	MISS_NIL_ARRAY,
	MISS_EACH, /* an array with a nil for each key */
	MISS_MAX
};

enum resp_group {
	GROUP_ARRAY,
	GROUP_BITMAP,
	GROUP_CLUSTER,
	GROUP_CONNECTION,
	GROUP_GENERIC,
	GROUP_GEO,
	GROUP_HASH,
	GROUP_HYPERLOGLOG,
	GROUP_LIST,
	GROUP_PATH_HASH,
	GROUP_PUBSUB,
	GROUP_SCRIPTING,
	GROUP_SERVER,
	GROUP_SET,
	GROUP_SORTED_SET,
	GROUP_STREAM,
	GROUP_STRING,
	GROUP_TRANSACTIONS,
	GROUP_VECTOR_SET,
	GROUP_MAX
};

/* Why a command is refused. */
enum resp_why {
	WHY_NONE,
	WHY_ADMIN,
	WHY_BLOCKING,
	WHY_CONNECTION,
	WHY_DATABASE,
	WHY_KEYS,
	WHY_ONE_SERVER,
	WHY_REPLICATION,
	WHY_SWAP,
	WHY_UNCLEAR,
	WHY_MAX
};

/* op_info.local: which answer of proxy/local_redis. */
enum resp_local {
	LOCAL_NONE,
	LOCAL_ACL_WHOAMI,
	LOCAL_AUTH,
	LOCAL_CLIENT_CACHING,
	LOCAL_CLIENT_CAPA,
	LOCAL_CLIENT_GETNAME,
	LOCAL_CLIENT_GETREDIR,
	LOCAL_CLIENT_ID,
	LOCAL_CLIENT_INFO,
	LOCAL_CLIENT_REPLY,
	LOCAL_CLIENT_SETINFO,
	LOCAL_CLIENT_SETNAME,
	LOCAL_CLIENT_SWITCH, /* NO-EVICT, NO-TOUCH */
	LOCAL_CLIENT_TRACKING,
	LOCAL_CLIENT_TRACKINGINFO,
	LOCAL_CLUSTER,
	LOCAL_COMMAND,
	LOCAL_COMMAND_COUNT,
	LOCAL_COMMAND_DOCS,
	LOCAL_COMMAND_GETKEYS,
	LOCAL_COMMAND_GETKEYSANDFLAGS,
	LOCAL_COMMAND_INFO,
	LOCAL_COMMAND_LIST,
	LOCAL_CONFIG_GET,
	LOCAL_ECHO,
	LOCAL_HELLO,
	LOCAL_HELP,
	LOCAL_INFO,
	LOCAL_LATENCY_HISTORY,
	LOCAL_LATENCY_LATEST,
	LOCAL_LATENCY_RESET,
	LOCAL_LOLWUT,
	LOCAL_PING,
	LOCAL_QUIT,
	LOCAL_RESET,
	LOCAL_ROLE,
	LOCAL_SLOWLOG_GET,
	LOCAL_SLOWLOG_LEN,
	LOCAL_SLOWLOG_RESET,
	LOCAL_TIME,
	LOCAL_TRANSACTION,
	LOCAL_SCAN,
	LOCAL_KEYS,	/* and RANDOMKEY */
	LOCAL_WAIT,	/* BLPOP and its like: wait for an element */
	LOCAL_REPLICAS, /* WAIT and WAITAOF: wait for replicas     */
	LOCAL_SUBSCRIBE,
	LOCAL_PUBLISH,
	LOCAL_SELECT,
	LOCAL_CLIENT_TOUR, /* CLIENT LIST, KILL, UNBLOCK, PAUSE */
	LOCAL_SCRIPT_KILL, /* and FUNCTION KILL */
	LOCAL_MONITOR,
	LOCAL_MAX
};

enum resp_flag {
	RESP_FAST = 1,
	RESP_DENYOOM = 2,
	RESP_CONTAINER = 4, /* its first argument names a row of its own: "object|encoding" */
	RESP_OPTIONAL = 8,  /* sent by us; a server may refuse it and yet be of use */
	/* The command waits for its client's earlier requests, which it might overtake: */
	RESP_AFTER_FLOWS = 16, /* it reaches its servers past the flows of keys that move */
	RESP_AFTER_SLOTS = 32, /* it has no slot, so no queue of a Cluster takes it */
	RESP_AFTER_ALL = RESP_AFTER_FLOWS | RESP_AFTER_SLOTS,
	RESP_IMPORTS = 64,    /* a step of moving a key: the IMPORT rows */
	RESP_DANGEROUS = 128, /* a module's command in the category @dangerous: resp_learnt.h */
};

enum resp_id {
#define RESP_LETTER(c)                                                             \
	RESP_FROM_##c, /* the number of the row that follows, without taking it */ \
	    RESP_BACK_##c = RESP_FROM_##c - 1,
#define ROW(id, ...) RESP_##id,
#include "common/proto/redis/resp_commands.def"
#undef RESP_LETTER
#undef ROW
	RESP_COUNT
};

struct resp_command {
	struct op_info op; /* must be first */
	int8_t arity;	   /* exact, or at least -arity; the verb counts */
	uint8_t rule;	   /* enum resp_rule                             */
	int8_t first, last, step;
	uint8_t miss;  /* enum resp_miss     */
	uint8_t group; /* enum resp_group    */
	uint8_t why;   /* enum resp_why      */
	uint8_t flags; /* enum resp_flag     */
};

static inline const struct resp_command *resp_command_of(const struct op_info *info)
{
	return (const struct resp_command *)info;
}

const struct resp_command *resp_command_at(uint32_t id);

/* What a command with RULE_SCRIPT becomes without keys, if its pool has `broadcast_scripts`. The
 * row keeps the id and the name, so permissions and metrics do not tell the two apart. */
const struct resp_command *resp_broadcast_at(enum resp_id id);

/* What MSETEX becomes if it cannot be split. This row also keeps the id and the name. */
const struct resp_command *resp_whole_msetex(void);

/* What a command with RULE_XX becomes with that option. It keeps the id and the name too. */
const struct resp_command *resp_with_xx(enum resp_id id);

static inline bool resp_is_broadcast(const struct op_info *info)
{
	return info->merge == MERGE_SCRIPT;
}

/* For a command of a transaction that is read again at EXEC. Its pool may have changed since. */
static inline bool resp_may_be_queued(const struct op_info *info)
{
	return info->route != OP_REFUSED && !resp_is_broadcast(info);
}

/* The first eight bytes, zero-filled. Every branch reads only inside p[0..n). */
static inline uint64_t resp_word(const char *p, size_t n)
{
	uint64_t w = 0;
	if (n >= 8) {
		memcpy(&w, p, 8);
		return le64toh(w);
	}
	if (n >= 4) {
		uint32_t head, tail;
		memcpy(&head, p, 4);
		memcpy(&tail, p + n - 4, 4);
		return le32toh(head) | (uint64_t)le32toh(tail) << (8 * (n - 4));
	}
	if (n == 0) return 0;
	/* Of one byte, or of two, some of these are the same one. */
	size_t middle = n / 2, last = n - 1;
	w = (uint8_t)p[0] | (uint64_t)(uint8_t)p[middle] << (8 * middle);
	return w | (uint64_t)(uint8_t)p[last] << (8 * last);
}

/* The row of a verb, in any case; NULL when there is none. */
const struct resp_command *resp_command_find(struct slice verb);

/* The same, for who asks for the same few verbs over and over: they are kept in the parser. */
static inline const struct resp_command *resp_command_recall(struct parser *p, struct slice verb)
{
	if (verb.n > sizeof(uint64_t)) return resp_command_find(verb);
	/* Multiplying brings something of each byte into the upper bits. */
	uint64_t word = resp_word(verb.p, verb.n);
	struct parser_verb *v =
	    &p->verbs[word * UINT64_C(0x9e3779b97f4a7c15) >> (64 - PARSER_VERB_BITS)];
	if (v->word == word && v->n == verb.n) return v->row;
	const struct resp_command *row = resp_command_find(verb);
	if (row) *v = (struct parser_verb){ word, (uint32_t)verb.n, row };
	return row;
}

/* "encoding" of OBJECT: its own row, or NULL. */
const struct resp_command *resp_subcommand_find(const struct resp_command *of, struct slice sub);

/* The row of "get" or of "config|get", in any case; NULL when there is none. */
const struct resp_command *resp_command_named(struct slice name);

bool resp_is_subcommand_of(const struct resp_command *row, const struct resp_command *family);

/* "object|encoding" -> "encoding"; NULL when the row is not a subcommand's. */
const char *resp_subcommand_name(const struct resp_command *row);

static inline bool resp_arity_fits(const struct resp_command *row, uint32_t argc)
{
	return row->arity >= 0 ? argc == (uint32_t)row->arity : argc >= (uint32_t)-row->arity;
}

const char *resp_group_name(enum resp_group g);
const char *resp_why_text(enum resp_why why);

/* Equal but for the case of ASCII letters. `word` is lower case. */
bool resp_is(struct slice s, const char *word);

#endif

/* codec_resp_command.h - find a Redis request's command and keys; transactions as one request.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_COMMAND_H
#define TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_COMMAND_H

#include "common/proto/redis/codec_resp_types.h"

/* `text` goes to p->tmp as a whole error reply, without moving what p->tmp already holds when
 * RESP_ERROR_MAX bytes were reserved after it. */
struct slice resp_error(struct parser *p, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* PARSE_FATAL with `-ERR Protocol error: text`. */
enum parse_result resp_fatal(struct parser *p, struct command *cmd, const char *text);

/* From cmd->argv[0..argc), which must be p->argv, find out the rest: info, key, the key list, and
 * for what is not forwarded (OP_REFUSED) the answer in cmd->error. May grow p->argv. PARSE_OK, or
 * PARSE_UNSURE. */
enum parse_result resp_resolve(struct parser *p, const struct codec_limits *limits,
			       struct command *cmd);

/* Make cmd one that is not forwarded, and answered with this error. */
void resp_refuse(struct parser *p, struct command *cmd, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for something known that a proxy cannot do: `what` is "'sort' with BY". */
void resp_unsupported(struct parser *p, struct command *cmd, const char *what, const char *why);

/* Apply the row's rule, and refuse keys of ours. False: refused, and cmd->error says why. */
bool resp_find_keys(struct parser *p, const struct codec_limits *limits,
		    const struct resp_command *row, struct command *cmd);

/* Digits of the canonical form: no sign, no leading zero, at most `max`. False: anything else. */
bool resp_count(struct slice s, uint64_t max, uint64_t *value_out);

/* MULTI, commands and EXEC are one request for RESP_TRANSACTION. Its reply has a value for each of
 * them; this one is EXEC's, or the error to MULTI. `sent`: the request. `reply`: whole and legal.
 *
 * With RESP_TRANSACTION_PARTS each command may go to another server, as if it were a key:
 * command_key() is what it is routed by, and the argument after that is its text. */
struct slice resp_exec_result(struct slice sent, struct slice reply);
/* How many values that are: MULTI's and EXEC's count. */
uint64_t resp_count_commands(struct slice sent);

extern const struct slice resp_multi, resp_exec; /* as requests */

/* What EXEC answers when a watched key has changed. `dialect`: 2 or 3. */
struct slice resp_no_result(uint8_t dialect);

/* The index in cmd->argv of the option BLOCK of an XREAD or XREADGROUP that waits. */
uint32_t resp_find_block(const struct command *cmd);

/* Cut the command at the start of *rest off, and read it. False: there is none, or `limits` do not
 * allow it. `p` is not the parser that the caller's own command lies in. */
bool resp_next_command(struct parser *p, const struct codec_limits *limits, struct slice *rest,
		       struct command *cmd);
/* Fill *out from the text of a transaction, MULTI and EXEC included, as parse_request() would.
 * `id`: one of the two above. False: `limits` no longer allow it. */
bool resp_read_transaction(struct parser *p, const struct codec_limits *limits, struct slice text,
			   enum resp_id id, struct command *out);

/* MULTI, EXISTS key..., `request`, EXEC: one request for RESP_HELD_READ, which is answered by four
 * values that count as one reply. */
void resp_put_held(struct scratch *out, const struct slice *keys, uint32_t key_count,
		   struct slice request);

struct resp_held {
	int64_t present;    /* of the keys; -1: the server refused it all ... */
	struct slice value; /* the reply to the request; or why it refused    */
};

/* `reply`: whole and legal. */
struct resp_held resp_read_held(struct slice reply);
/* Are these four values that belong together? */
bool resp_held_is_legal(struct slice reply);

#endif

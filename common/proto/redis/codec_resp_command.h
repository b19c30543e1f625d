/* codec_resp_command.h - find the command and the keys of a Redis request, and handle a whole
 * transaction as one request.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_COMMAND_H
#define TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_COMMAND_H

#include "common/proto/redis/codec_resp_types.h"

/* Format a whole error reply, append it to p->tmp, and return it. Appending may reallocate p->tmp.
 * To keep pointers into p->tmp valid, the caller must first reserve RESP_ERROR_MAX free bytes
 * there. */
struct slice resp_error(struct parser *p, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* PARSE_FATAL with `-ERR Protocol error: text`. */
enum parse_result resp_fatal(struct parser *p, struct command *cmd, const char *text);

/* Set the info, the key and the key list of `cmd` from its arguments, cmd->argv[0..argc). cmd->argv
 * must be p->argv. For a command that is not forwarded (OP_REFUSED), put the reply into cmd->error.
 * May grow p->argv. Returns PARSE_UNSURE if the proxy must first ask the servers about the command,
 * and otherwise PARSE_OK. */
enum parse_result resp_resolve(struct parser *p, const struct codec_limits *limits,
			       struct command *cmd);

/* Mark `cmd` as refused: it is not forwarded, and the client gets this error. */
void resp_refuse(struct parser *p, struct command *cmd, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* As resp_refuse(), for a valid command that a proxy cannot support. `what` is, for example,
 * "'sort' with BY". */
void resp_unsupported(struct parser *p, struct command *cmd, const char *what, const char *why);
/* Refuse the command as Redis refuses one that it does not know. */
void resp_refuse_unknown(struct parser *p, struct command *cmd);

/* Find the command's keys by the rule in its table row, and refuse Twinring's internal keys. False:
 * the command is refused, and cmd->error says why. */
bool resp_find_keys(struct parser *p, const struct codec_limits *limits,
		    const struct resp_command *row, struct command *cmd);

/* Parse a number in canonical form: no sign, no leading zero, at most `max`. False: `s` is anything
 * else. */
bool resp_count(struct slice s, uint64_t max, uint64_t *value_out);

/* Returns EXEC's part of the reply to a whole transaction. If MULTI has failed, returns MULTI's
 * error instead. `sent` is the request. `reply` must be complete and valid.
 *
 * A transaction has one of two forms:
 * - RESP_TRANSACTION: MULTI, the commands and EXEC form one request, and its reply has one value
 *   for each of these commands.
 * - RESP_TRANSACTION_PARTS: the transaction may be split among servers by command, as an MGET is
 *   split by key. In the parsed request, `argv` has two entries for each command: its routing key
 *   (command_key()), and its full text. */
struct slice resp_exec_result(struct slice sent, struct slice reply);
/* The number of commands in the transaction, including MULTI and EXEC. */
uint64_t resp_count_commands(struct slice sent);

extern const struct slice resp_multi, resp_exec; /* MULTI and EXEC, encoded as requests */

/* What EXEC answers when a watched key has changed. `dialect` is the RESP version, 2 or 3. */
struct slice resp_no_result(uint8_t dialect);

/* Returns the index of the option BLOCK in cmd->argv. `cmd` must be an XREAD or XREADGROUP with
 * that option. */
uint32_t resp_find_block(const struct command *cmd);

/* Parse the command at the start of *rest, and remove it from *rest. False: there is none, or
 * `limits` do not allow it. This overwrites the state of `p`, so do not pass a parser whose last
 * command is still in use. */
bool resp_next_command(struct parser *p, const struct codec_limits *limits, struct slice *rest,
		       struct command *cmd);
/* Fill *out from the text of a transaction, MULTI and EXEC included, as parse_request() would. `id`
 * is RESP_TRANSACTION or RESP_TRANSACTION_PARTS. Returns false if `limits` forbid one of the
 * transaction's commands. That can happen if the configuration has changed since the client queued
 * the command. */
bool resp_read_transaction(struct parser *p, const struct codec_limits *limits, struct slice text,
			   enum resp_id id, struct command *out);

/* Append a "held read" (RESP_HELD_READ), which sends MULTI, EXISTS key..., `request` and EXEC as
 * one request. During a ring change, keys may move to another server at any time. EXISTS shows
 * whether this server had the keys at the moment when `request` read them. The server answers with
 * four values, which count as one reply. */
void resp_put_held(struct scratch *out, const struct slice *keys, uint32_t key_count,
		   struct slice request);

struct resp_held {
	int64_t present;    /* how many of the keys exist; -1: the server refused the transaction */
	struct slice value; /* the reply to the request, or the server's refusal */
};

/* Parse the reply to a held read. `reply` must be complete and valid. */
struct resp_held resp_read_held(struct slice reply);
/* True if the reply consists of the four values that a held read must get. */
bool resp_held_is_legal(struct slice reply);

#endif

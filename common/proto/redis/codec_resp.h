/* codec_resp.h - what the files of the Redis codec share with each other and with local_redis.
 *
 *   codec_resp_request.c  the vtable; requests, as arrays of bulk strings or as lines that a human
 *                         types
 *   codec_resp_reply.c    replies in RESP2 and RESP3; splitting requests, merging replies
 *   codec_resp_command.c  which command a request is, which keys it has, why it is refused; MULTI,
 *                         commands and EXEC as one request
 *   resp_commands.*       the table of commands
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_H
#define TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_H

#include "common/proto/redis/resp_commands.h"

enum {
	RESP_INLINE_MAX = 65536, /* a request typed as a line; redis' own limit */
	RESP_ERROR_MAX = 1024,	 /* an error text of ours                       */
	RESP_MULTIBULK_MAX = 1024 * 1024,
};

/* Keys that begin so are ours: labels, and marks of what has moved. Clients cannot name them. */
#define RESP_OWN_PREFIX "twinring:"

static inline bool resp_key_is_ours(struct slice key)
{
	return key.n >= sizeof(RESP_OWN_PREFIX) - 1 &&
	       memcmp(key.p, RESP_OWN_PREFIX, sizeof(RESP_OWN_PREFIX) - 1) == 0;
}

/* --- requests ------------------------------------------------------------------------------ */

enum parse_result resp_parse_request(struct parser *p, const struct codec_limits *limits,
				     const char *data, size_t n, struct parse_resume *resume,
				     struct command *cmd, size_t *skip_out);

/* A line, found at data[at..n); `at` is where it begins. */
enum parse_result resp_parse_inline(struct parser *p, const struct codec_limits *limits,
				    const char *data, size_t at, size_t n, struct command *cmd);

/* What separates words on a line, '\n' included: the C locale's isspace(). */
static inline bool resp_is_blank(char c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

/* One digit or two and their CRLF, in canonical form and all here, as in nearly every header: how
 * many bytes of p[0..n) they take. 0: anything else, which may be as good. */
static inline size_t resp_short_number(const char *p, size_t n, uint64_t *value_out)
{
	if (n < 4) return 0;
	unsigned first = (unsigned)(p[0] - '0'), second = (unsigned)(p[1] - '0');
	if (first > 9) return 0;
	if (p[1] == '\r' && p[2] == '\n') {
		*value_out = first;
		return 3;
	}
	if (first == 0 || second > 9 || p[2] != '\r' || p[3] != '\n') return 0;
	*value_out = first * 10 + second;
	return 4;
}

/* `text` goes to p->tmp as a whole error reply, without moving what p->tmp already holds when
 * RESP_ERROR_MAX bytes were reserved behind it. */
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

/* An argument with the "$3\r\n" before it and the line end behind. The request was canonical, so
 * both are where they must be. */
static inline struct slice resp_whole_argument(struct slice s)
{
	size_t head = 4;
	for (size_t n = s.n; n >= 10; n /= 10) head++;
	return (struct slice){ s.p - head, head + s.n + 2 };
}

/* --- replies ------------------------------------------------------------------------------- */

enum parse_result resp_parse_reply(const struct op_info *info, struct slice sent, const char *data,
				   size_t n, struct reply_resume *resume, struct reply *reply_out);

/* One value inside a reply that was already found legal: its bytes, attributes included. */
struct slice resp_value(const char *data, size_t n);

/* The value at the start of *rest, which is cut off there. */
struct slice resp_next_value(struct slice *rest);
bool resp_is_error(struct slice value);

/* A line of the form ":123\r\n"; false when it is something else or out of range. */
bool resp_integer(struct slice reply, int64_t *value_out);

/* "*3\r\n": how many bytes the head of an array takes and how many values follow. Attributes in
 * front count as head. False: not an array. */
bool resp_array(struct slice reply, size_t *head_out, uint64_t *count_out);

/* $-1, *-1 or _ */
bool resp_is_nil(struct slice value);

/* --- parts and failures -------------------------------------------------------------------- */

void resp_encode_part(const struct command *cmd, const uint32_t *index, uint32_t count,
		      struct scratch *out);
enum reply_kind resp_merge(const struct op_info *info, const uint16_t *part_of_key,
			   uint32_t key_count, struct merge_part *parts, uint32_t part_count,
			   enum on_server_error on_error, struct merge_sink *sink);
void resp_encode_failure(const struct op_info *info, enum err e, const char *server,
			 enum on_server_error on_error, uint32_t key_count, struct scratch *out);

/* --- transactions -------------------------------------------------------------------------- */

/* MULTI, commands and EXEC are one request for RESP_TRANSACTION. Its reply has a value for each of
 * them; this one is EXEC's, or the error to MULTI. `sent`: the request. `reply`: whole and legal.
 *
 * With RESP_TRANSACTION_PARTS each command may go to another server, as if it were a key:
 * command_key() is what it is routed by, and the argument behind that is its text. */
struct slice resp_exec_result(struct slice sent, struct slice reply);
/* How many values that are: MULTI's and EXEC's count. */
uint64_t resp_count_commands(struct slice sent);

extern const struct slice resp_multi, resp_exec; /* as requests */

/* What EXEC answers when a watched key has changed. `dialect`: 2 or 3. */
struct slice resp_no_result(uint8_t dialect);
/* For the vtable: codec.h. */
enum op_group resp_group_of(const struct op_info *info);
bool resp_put_empty(const struct op_info *info, struct slice head, uint32_t key_count,
		    struct scratch *out);
bool resp_is_servers_fault(struct slice error);

/* Does this reply to CLIENT INFO say that one has? Only Redis 6.2 and later do. */
bool resp_tells_change(struct slice info);
/* Has it the connection's flags? If not, resp_tells_change() says nothing. */
bool resp_tells_flags(struct slice info);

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

/* --- a read under MULTI, while its key may be on another server ---------------------------- */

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

/* --- replies that may hold line ends of their own: REPLY_T_FENCED -------------------------- */

/* What is sent behind the request; static. */
struct slice resp_fence(void);
/* How many bytes of data[0..n) are the reply; 0: not all is here yet. *end_out: where the reply to
 * the fence ends. *seen: 0 at first, kept from call to call while more comes. */
size_t resp_fenced(const char *data, size_t n, size_t *seen, size_t *end_out);

/* --- asked on a fresh connection, by a proxy: each appends one request --------------------- */

/* The number that the server gives the connection: an integer. */
const struct op_info *resp_put_own_id(struct scratch *out);
/* Have the server close another connection of ours. */
const struct op_info *resp_put_kill_id(struct scratch *out, uint64_t id);
/* The server's label (common/model/pool/label.h): a string, or nil. */
const struct op_info *resp_put_get_label(struct scratch *out);

/* What is inside "$3\r\nabc\r\n"; p is NULL for nil, and for what is no bulk string. `reply`:
 * whole and legal. */
struct slice resp_text(struct slice reply);

/* --- writing ------------------------------------------------------------------------------- */

void resp_put_bulk(struct scratch *out, struct slice s);
void resp_put_head(struct scratch *out, char type, uint64_t n); /* "*3\r\n" */

#endif

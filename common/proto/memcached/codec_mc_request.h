/* codec_mc_request.h - parse memcached's text requests.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_REQUEST_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_REQUEST_H

#include "common/proto/memcached/codec_mc_types.h"

extern const struct op_info mc_ops[MC_OP_COUNT];
/* The same for pools with cas_tags, of those that carry tokens; the others are zero. Of meta
 * commands: as the proxy itself sends them. */
extern const struct op_info mc_tagged_ops[MC_OP_COUNT];
/* Of meta commands: as clients send them. */
extern const struct op_info mc_client_tagged_ops[MC_OP_COUNT];

enum parse_result mc_parse_request(struct parser *p, const struct codec_limits *limits,
				   const char *data, size_t n, struct parse_resume *resume,
				   struct command *cmd, size_t *skip_out);

/* The row of a verb, or NULL. */
const struct mc_verb *mc_verb_find(struct slice verb);

void mc_args_split(struct mc_request *r, struct mc_args *args);

/* As memcached has it: a last argument of "noreply" counts, wherever it is, and silences even
 * errors. Sets CMD_NOREPLY. */
void mc_args_noreply(struct mc_request *r, const struct mc_args *args);

/* Two blanks where the key belongs: the client's key is empty, or it adds blanks. If anything else
 * is wrong with the line, the length of its body may be any of the numbers. */
bool mc_key_is_missing(const struct mc_request *r);

/* Answer `text` (nothing if the client wants no reply) to the line. */
enum parse_result mc_refuse(struct mc_request *r, enum parse_result how, struct slice text);

/* The same as mc_refuse(), and drop the body: nothing in it may ever be parsed as a command. */
enum parse_result mc_refuse_body(struct mc_request *r, uint32_t bytes, struct slice text);
/* The value is too large. As memcached does, so that nobody reads a stale value, the key is
 * deleted: cmd->info, key and head say how. */
enum parse_result mc_refuse_value(struct mc_request *r, uint32_t bytes);

/* The command has this one key. */
void mc_set_key(struct mc_request *r, struct slice key);
/* The line goes to the server as it came. */
enum parse_result mc_set_head(struct mc_request *r);
/* The same, but ending with argument `last`: "noreply" is not for servers. */
enum parse_result mc_cut_head(struct mc_request *r, struct slice last);
/* Begin a rebuilt line: the verb. */
struct scratch *mc_rebuild(struct mc_request *r);
void mc_rebuild_arg(struct scratch *out, struct slice arg);
void mc_rebuild_i64(struct scratch *out, int64_t v);
void mc_rebuild_u64(struct scratch *out, uint64_t v);
/* 20 digits, so that another token fits in its place. */
void mc_put_token(struct scratch *out, uint64_t v);
/* In a pool with cas_tags, take the row's tagged twin. */
enum parse_result mc_tagged(struct mc_request *r, enum parse_result result);
/* End it: the rebuilt line goes to the server. */
enum parse_result mc_rebuilt(struct mc_request *r);

/* Any request. */
enum parse_result mc_parse_any(struct parser *p, const struct codec_limits *limits,
			       const char *data, size_t n, struct parse_resume *resume,
			       struct command *cmd, size_t *skip_out);

enum parse_result mc_parse_get(struct mc_request *r);
enum parse_result mc_parse_gets(struct mc_request *r);
enum parse_result mc_parse_gats(struct mc_request *r);
enum parse_result mc_parse_cas(struct mc_request *r);
enum parse_result mc_parse_gat(struct mc_request *r);
enum parse_result mc_parse_store(struct mc_request *r);
/* Where the pool does not take meta commands. */
enum parse_result mc_parse_meta_refused(struct mc_request *r);
enum parse_result mc_parse_meta_set_refused(struct mc_request *r);
enum parse_result mc_parse_arith(struct mc_request *r);
enum parse_result mc_parse_delete(struct mc_request *r);
enum parse_result mc_parse_touch(struct mc_request *r);
enum parse_result mc_parse_flush_all(struct mc_request *r);
enum parse_result mc_parse_verbosity(struct mc_request *r);
enum parse_result mc_parse_local(struct mc_request *r);
enum parse_result mc_parse_quit(struct mc_request *r);
enum parse_result mc_parse_refused(struct mc_request *r);

/* --- logging in ---------------------------------------------------------------------------- */

/* One request of a client that has to log in first. */
struct mc_login {
	bool tries; /* it names a user and a password, which the caller has to check */
	struct slice user, password;
	struct slice welcome; /* the reply if they are right ...   */
	struct slice answer;  /* ... and the reply in any other case */
	bool steps;	      /* SASL: only a STEP behind an AUTH without a password may be so */
	bool awaits_step;     /* SASL: this was such an AUTH */
	size_t consumed, need, skip;
};

/* Find one request at the start of data[0..n), as a memcached that runs with -Y reads it: "set KEY
 * FLAGS EXPTIME BYTES", and "USER PASSWORD" for a value. */
enum parse_result mc_parse_login(const char *data, size_t n, struct mc_login *out);

#endif

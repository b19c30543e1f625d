/* codec_mc_request.h - parse memcached's text requests.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_REQUEST_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_REQUEST_H

#include "common/proto/memcached/codec_mc_types.h"

extern const struct op_info mc_ops[MC_OP_COUNT];
/* Variants of mc_ops for pools with `cas_tags`, in which the proxy alters each cas token so that it
 * is valid at only one server. Only commands that carry cas tokens have a row; the other rows are
 * zero.
 *
 * This table's rows for meta commands are only for requests that the proxy creates itself. With
 * these rows, the proxy alters the token in the request, but leaves the token in the reply as the
 * server sent it. A client's meta command uses mc_client_tagged_ops instead. */
extern const struct op_info mc_tagged_ops[MC_OP_COUNT];
/* As mc_tagged_ops, for the meta commands that clients send. The tokens in the replies are
 * altered. */
extern const struct op_info mc_client_tagged_ops[MC_OP_COUNT];

enum parse_result mc_parse_request(struct parser *p, const struct codec_limits *limits,
				   const char *data, size_t n, struct parse_resume *resume,
				   struct command *cmd, size_t *skip_out);

/* The row of a verb, or NULL. */
const struct mc_verb *mc_verb_find(struct slice verb);

void mc_args_split(struct mc_request *r, struct mc_args *args);

/* Set CMD_NOREPLY if the last argument is "noreply". As in memcached, "noreply" is recognized
 * however many arguments precede it, and it also suppresses error replies. */
void mc_args_noreply(struct mc_request *r, const struct mc_args *args);

/* True if the line has two spaces where the key belongs. Either the client has sent an empty key,
 * or it separates its arguments with extra spaces. We cannot tell these two cases apart, and in
 * each case a different argument holds the length of the body. So if we refuse such a line, we do
 * not know how many bytes of body to skip. */
bool mc_key_is_missing(const struct mc_request *r);

/* Refuse the request with the reply `text`. If the request has "noreply", no reply is sent. */
enum parse_result mc_refuse(struct mc_request *r, enum parse_result how, struct slice text);

/* As mc_refuse(), and skip the body of `bytes` bytes, so that none of it is parsed as a command. */
enum parse_result mc_refuse_body(struct mc_request *r, uint32_t bytes, struct slice text);
/* Refuse a value that is too large. As in memcached, the key is then deleted, so that nobody reads
 * its stale value. This function puts that delete request into cmd->info, cmd->key and cmd->head,
 * and the proxy sends the delete to the server. */
enum parse_result mc_refuse_value(struct mc_request *r, uint32_t bytes);

/* Set the command's only key. */
void mc_set_key(struct mc_request *r, struct slice key);
/* Forward the line to the server unchanged. */
enum parse_result mc_set_head(struct mc_request *r);
/* As mc_set_head(), but end the line after the argument `last`, so that the server does not get
 * "noreply". */
enum parse_result mc_cut_head(struct mc_request *r, struct slice last);
/* Begin to rebuild the line, starting with the verb. */
struct scratch *mc_rebuild(struct mc_request *r);
void mc_rebuild_arg(struct scratch *out, struct slice arg);
void mc_rebuild_i64(struct scratch *out, int64_t v);
void mc_rebuild_u64(struct scratch *out, uint64_t v);
/* Append a cas token, padded to 20 digits. With `cas_tags`, mc_tag_sent() later alters the token in
 * place, and the altered token may need all 20 digits. */
void mc_put_token(struct scratch *out, uint64_t v);
/* In a pool with `cas_tags`, replace the command's row with its variant from mc_tagged_ops. */
enum parse_result mc_tagged(struct mc_request *r, enum parse_result result);
/* Finish the rebuilt line, and forward it to the server. */
enum parse_result mc_rebuilt(struct mc_request *r);

/* Parse a request of any kind. */
enum parse_result mc_parse_any(struct parser *p, const struct codec_limits *limits,
			       const char *data, size_t n, struct parse_resume *resume,
			       struct command *cmd, size_t *skip_out);

enum parse_result mc_parse_get(struct mc_request *r);
enum parse_result mc_parse_gets(struct mc_request *r);
enum parse_result mc_parse_gats(struct mc_request *r);
enum parse_result mc_parse_cas(struct mc_request *r);
enum parse_result mc_parse_gat(struct mc_request *r);
enum parse_result mc_parse_store(struct mc_request *r);
/* For pools that do not accept meta commands. */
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

/* A parsed request from a client that has not logged in yet. */
struct mc_login {
	bool tries; /* the request has a user and a password; the caller checks them */
	struct slice user, password;
	struct slice welcome; /* the reply if the user and password are right */
	struct slice answer;  /* the reply in any other case */
	bool steps; /* SASL: this is a STEP, which is valid only after an AUTH without a password */
	bool awaits_step; /* SASL: this is an AUTH without a password */
	size_t consumed, need, skip;
};

/* Parse one request at the start of data[0..n), following memcached's text authentication (its
 * option -Y). A login is "set KEY FLAGS EXPTIME BYTES" with the value "USER PASSWORD". */
enum parse_result mc_parse_login(const char *data, size_t n, struct mc_login *out);

#endif

/* codec_mc_reply.h - parse and merge memcached's replies; split requests with several keys.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_REPLY_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_REPLY_H

#include "common/proto/memcached/codec_mc_types.h"

extern const struct codec codec_mc_text;

enum parse_result mc_parse_reply(const struct op_info *info, struct slice sent, const char *data,
				 size_t n, struct reply_resume *resume, struct reply *reply_out);
void mc_encode_part(const struct command *cmd, const uint32_t *index, uint32_t count,
		    struct scratch *out);
enum reply_kind mc_merge(const struct op_info *info, const uint16_t *part_of_key,
			 uint32_t key_count, struct merge_part *parts, uint32_t part_count,
			 enum on_server_error on_error, struct merge_sink *sink);
/* Append "SERVER_ERROR text (server NAME)". */
void mc_put_failure(enum err e, const char *server, struct scratch *out);

/* Parse the client flags of a storage command. Returns false unless `s` is an unsigned 64-bit
 * number. As in memcached, only the low 32 bits are kept. So we never forward a larger number,
 * which the server might refuse. If printing the result in decimal would not give `s` again, as for
 * "007", *plain is set to false. The function never sets *plain to true, so one variable can serve
 * all numbers of a line. */
bool mc_parse_flags(struct slice s, uint32_t *out, bool *plain);
/* As mc_parse_flags(), for an exptime, which is signed. */
bool mc_parse_exptime(struct slice s, int32_t *out, bool *plain);
/* Parse the length of a value. The limit is 2^31 - 3, because memcached keeps the length plus CRLF
 * in an int. */
bool mc_parse_length(struct slice s, uint32_t *out, bool *plain);
bool mc_parse_u64(struct slice s, uint64_t *out, bool *plain);
/* Does this version of memcached support the meta commands as we send them? `text` begins with the
 * version, such as 1.6.18. Before 1.6.10, `ms` took the length of its value from a flag. Such an
 * old server would not find the length in our `ms`, and would then parse the value's bytes as
 * commands. Servers other than memcached number their versions differently, and are assumed not to
 * support meta commands. */
bool mc_version_has_meta(struct slice text);

#endif

/* codec_resp_request.h - parse Redis requests, as arrays or as inline commands.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_REQUEST_H
#define TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_REQUEST_H

#include "common/proto/redis/codec_resp_types.h"

extern const struct codec codec_resp;

enum parse_result resp_parse_request(struct parser *p, const struct codec_limits *limits,
				     const char *data, size_t n, struct parse_resume *resume,
				     struct command *cmd, size_t *skip_out);

/* Parse an inline command, which begins at data[at]. */
enum parse_result resp_parse_inline(struct parser *p, const struct codec_limits *limits,
				    const char *data, size_t at, size_t n, struct command *cmd);

/* For the function table in codec.h. */
enum op_group resp_group_of(const struct op_info *info);

/* Append CLIENT NO-TOUCH. After this command (Redis 7.2 or later), reads on the connection do not
 * update the keys' LRU/LFU data. */
const struct op_info *resp_put_no_touch(struct scratch *out);
/* Append CLIENT ID, whose reply is an integer. */
const struct op_info *resp_put_own_id(struct scratch *out);
/* Append CLIENT KILL, which makes the server close another of our connections. */
const struct op_info *resp_put_kill_id(struct scratch *out, uint64_t id);
/* Append a GET of the server's label, the key that says which pool and server the Redis belongs to
 * (common/model/pool/label.h). The reply is a string, or nil. */
const struct op_info *resp_put_get_label(struct scratch *out);
const struct op_info *resp_put_select(struct scratch *out, uint32_t database);
/* Append a script that runs GET in `database`, without changing the connection's selected
 * database. */
void resp_put_get_in_database(struct scratch *out, struct slice key, uint32_t database);

#endif

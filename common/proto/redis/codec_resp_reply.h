/* codec_resp_reply.h - parse and merge Redis replies; split requests with several keys.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_REPLY_H
#define TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_REPLY_H

#include "common/proto/redis/codec_resp_types.h"

enum parse_result resp_parse_reply(const struct op_info *info, struct slice sent, const char *data,
				   size_t n, struct reply_resume *resume, struct reply *reply_out);

/* The bytes of the first value at `data`, including its attributes. The value must be part of a
 * reply that has been validated. */
struct slice resp_value(const char *data, size_t n);

/* Returns the length in bytes of the attributes in front of a whole value. */
size_t resp_skip_attributes(const char *data, size_t n);

/* Parse the header of an array, such as "*3\r\n". *head_out is its length in bytes, including any
 * attributes before it, and *count_out is the number of elements. Returns false if `reply` is not
 * an array. Outside the codec, use resp_enter(). */
bool resp_array(struct slice reply, size_t *head_out, uint64_t *count_out);

void resp_encode_part(const struct command *cmd, const uint32_t *index, uint32_t count,
		      struct scratch *out);
enum reply_kind resp_merge(const struct op_info *info, const uint16_t *part_of_key,
			   uint32_t key_count, struct merge_part *parts, uint32_t part_count,
			   enum on_server_error on_error, struct merge_sink *sink);
void resp_encode_failure(const struct op_info *info, enum err e, const char *server,
			 enum on_server_error on_error, uint32_t key_count, struct scratch *out);

bool resp_put_empty(const struct op_info *info, struct slice head, uint32_t key_count,
		    struct scratch *out);
/* True if this error refuses only writes, so the server still answers reads. After -OOM, the server
 * even runs writes that need no memory, such as LPOP. */
bool resp_refuses_only_writes(struct slice error);
bool resp_is_servers_fault(struct slice error);

/* The errors of FUNCTION LOAD and FUNCTION RESTORE may contain line ends, so a parser cannot tell
 * where such a reply ends. So after each of these commands we send the "fence": a command with a
 * random name, which the server does not know. The server answers the fence with an error that
 * quotes this name, and the preceding reply ends where that error begins. Returns the fence as a
 * static request. */
struct slice resp_fence(void);
/* Find the fence's reply in data[0..n), and return the length of the reply that precedes it.
 * Returns 0 if more data is needed. *end_out is where the fence's reply ends. Set *seen to 0 for
 * the first call, and keep it between calls as more data arrives. */
size_t resp_fenced(const char *data, size_t n, size_t *seen, size_t *end_out);

#endif

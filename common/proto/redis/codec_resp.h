/* codec_resp.h - the Redis codec as a whole: the headers of its parts.
 *
 *   codec_resp_request.c  the vtable; requests, as arrays of bulk strings or as lines that a human
 *                         types
 *   codec_resp_reply.c    replies in RESP2 and RESP3; splitting requests, merging replies
 *   codec_resp_command.c  which command a request is, which keys it has, why it is refused; MULTI,
 *                         commands and EXEC as one request
 *   resp_commands.*       the table of commands
 *   resp_value.*          reads the values inside a whole reply; writes values and commands
 *   resp_constants.h      requests and replies that never change
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_H
#define TWINRING_COMMON_PROTO_REDIS_CODEC_RESP_H

#include "common/proto/redis/codec_resp_command.h"
#include "common/proto/redis/codec_resp_reply.h"
#include "common/proto/redis/codec_resp_request.h"
#include "common/proto/redis/resp_constants.h"
#include "common/proto/redis/resp_value.h"

#endif

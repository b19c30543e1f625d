/* codec_mc.h - the memcached text codec as a whole: the headers of its parts.
 *
 *   codec_mc_request.c  requests: the line and its verb, arguments, values
 *   codec_mc_meta.c     meta commands; cas tokens that name the process which gave them
 *   codec_mc_binary.c   the binary protocol of clients: codec_mc_binary.h
 *   codec_mc_edit.c     what routes read and change
 *   codec_mc_reply.c    the vtable; replies; splitting requests with several keys, merging replies
 *
 * The model is memcached 1.6.18: where it answers a line itself, the codec gives the same answer,
 * byte for byte. There are three exceptions, which keep the bytes of one request from being read
 * as another:
 *   - The body of a refused storage command is skipped. If its length cannot be known (wrong
 *     number of arguments, length not a number), the connection is closed after the answer.
 *   - CR and NUL are refused wherever they could reach a server.
 *   - A line over 2 KiB is refused, and the connection closed. Only reads may be as long as a
 *     request (request_max).
 * Administration (flush_all where the pool forbids it, shutdown, slabs, watch ...) is answered
 * with "CLIENT_ERROR VERB not allowed", as by a memcached that runs with flush_all disabled.
 * mcrouter's lease-get, lease-set and metaget get "CLIENT_ERROR VERB not supported".
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_H

#include "common/proto/memcached/codec_mc_edit.h"
#include "common/proto/memcached/codec_mc_meta.h"
#include "common/proto/memcached/codec_mc_reply.h"
#include "common/proto/memcached/codec_mc_request.h"

#endif

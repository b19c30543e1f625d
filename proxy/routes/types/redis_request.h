/* redis_request.h - lets a route send a Redis command of its own, besides the client's request.
 *
 * Threads:   the worker's own.
 * Ownership: the words are copied.
 * Errors:    an error is delivered like any other answer.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_REDIS_REQUEST_H
#define TWINRING_PROXY_ROUTES_TYPES_REDIS_REQUEST_H

#include "common/proto/redis/codec_resp.h"
#include "proxy/routes/fan.h"

/* Send the command `id` to a child of the route. `words` is the command's name and arguments, and
 * has `count` elements. `key` is the command's only key. `f` is the route's state for the client's
 * request (../fan.h). */
void redis_request(struct fan *f, uint32_t child, enum fan_wait wait, enum resp_id id,
		   struct slice key, const struct slice *words, uint32_t count);

#endif

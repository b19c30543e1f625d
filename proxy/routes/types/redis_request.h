/* redis_request.h - lets a handle in a Redis tree send a command of its own.
 *
 * Threads:   the worker's own.
 * Ownership: the words are copied.
 * Errors:    are answers.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_REDIS_REQUEST_H
#define TWINRING_PROXY_ROUTES_TYPES_REDIS_REQUEST_H

#include "common/proto/redis/codec_resp.h"
#include "proxy/routes/fan.h"

/* Send these words, which have `key` as their only key, to the child. */
void redis_request(struct fan *f, uint32_t child, enum fan_wait wait, enum resp_id id,
		   struct slice key, const struct slice *words, uint32_t count);

#endif

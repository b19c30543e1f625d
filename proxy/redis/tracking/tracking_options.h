/* tracking_options.h - parses the options of CLIENT TRACKING, and gives the same error replies as
 * Redis.
 *
 * Threads:   any; the function is pure.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_TRACKING_OPTIONS_H
#define TWINRING_PROXY_REDIS_TRACKING_TRACKING_OPTIONS_H

#include "proxy/redis/reply.h"

#define NO_REDIRECT_TARGET "The client ID you want redirect to does not exist"

/* Parses the command in `a`. `mode` and `prefixes` are the client's current settings. Returns false
 * after writing an error to `a`. *prefixes_out gets both the old and the new prefixes. The caller
 * must free it, even after an error. */
bool tracking_options_read(struct local_reply *a, const struct tracking_mode *mode,
			   const struct key_prefixes *prefixes, struct tracking_mode *mode_out,
			   struct key_prefixes *prefixes_out);

#endif

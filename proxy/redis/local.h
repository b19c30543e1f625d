/* local.h - the Redis commands that the proxy answers itself, and which function answers each.
 *
 * Threads:   the worker's own.
 * Errors:    are replies.
 */
#ifndef TWINRING_PROXY_REDIS_LOCAL_H
#define TWINRING_PROXY_REDIS_LOCAL_H

#include "proxy/session/local.h"

/* Appends the reply to an OP_LOCAL command to *out. */
enum local_result local_redis(struct local_env *env, const struct command *cmd,
			      struct scratch *out);

#endif

/* local.h - the memcached commands that the proxy answers itself: version, stats, and others.
 *
 * Threads:   the worker's own.
 * Errors:    are replies.
 */
#ifndef TWINRING_PROXY_MEMCACHED_LOCAL_H
#define TWINRING_PROXY_MEMCACHED_LOCAL_H

#include "proxy/session/local.h"

/* Appends the reply to an OP_LOCAL command to *out. */
enum local_result local_mc(struct local_env *env, const struct command *cmd, struct scratch *out);
/* local_mc() for this client. The reply is in core.text. */
enum local_result client_ask_local_mc(struct client_conn *c, const struct route *entry,
				      const struct command *cmd);

#endif

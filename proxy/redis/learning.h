/* learning.h - asks the servers about a command that is not in the proxy's command table.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_LEARNING_H
#define TWINRING_PROXY_REDIS_LEARNING_H

#include "proxy/session/client_state.h"

/* Ask the pool's servers to describe a Redis command that is not in the proxy's table. The client,
 * which is paused meanwhile, resumes when the answer is known (resp_learnt.h). `entry` is the route
 * to the pool, or NULL if there is no pool. */
void client_learn(struct client_conn *c, const struct route *entry,
		  const struct codec_limits *limits, const struct command *cmd);

#endif

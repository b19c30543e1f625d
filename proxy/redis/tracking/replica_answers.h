/* replica_answers.h - keeps a client with CLIENT TRACKING from caching a value that a replica has
 * returned.
 *
 * Suppose that a key changes, and the primary sends its invalidation. A lagging replica can still
 * return the old value afterwards, and the client would cache that value. So a tracked read tries
 * the primary first. If a replica answers instead, the proxy invalidates the key after the reply.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_REPLICA_ANSWERS_H
#define TWINRING_PROXY_REDIS_TRACKING_REPLICA_ANSWERS_H

#include "proxy/redis/tracking/tracking_state.h"

/* Call it when a tracked read of the client begins. */
void replica_answers_watch(const struct tracking *t);
/* Call it when the client switches tracking off, or disconnects. */
void replica_answers_ignore(const struct tracking *t);

#endif

/* replica_answers.h - keeps a tracking client from caching a value that a replica has returned.
 *
 * A replica may still have the old value after the primary has reported its change. So a tracked
 * read tries the primary first. If a replica answers instead, an invalidation follows the reply.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_REPLICA_ANSWERS_H
#define TWINRING_PROXY_REDIS_TRACKING_REPLICA_ANSWERS_H

#include "proxy/redis/tracking/tracking_state.h"

/* A tracked read begins now. */
void replica_answers_watch(const struct tracking *t);
/* The client switches tracking off, or closes. */
void replica_answers_ignore(const struct tracking *t);

#endif

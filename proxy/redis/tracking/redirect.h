/* redirect.h - CLIENT TRACKING with REDIRECT: a client's invalidations go to another client, the
 * target. The target may be on another worker.
 *
 * Threads:   the worker's own; workers exchange messages (mail).
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_REDIRECT_H
#define TWINRING_PROXY_REDIS_TRACKING_REDIRECT_H

#include "proxy/redis/tracking/tracking_state.h"

struct redirect_mail;

/* Finds out whether a client with the id `target` exists, and uses the same pool as t->client. When
 * the result arrives, it is stored in t->check, and t->client resumes. */
void redirect_check(struct tracking *t, uint64_t target);
/* Send invalidations to the client's target. `keys` are RESP values. If the target has
 * disconnected, the target's worker reports that, and t->mode.is_broken is set later. */
void redirect_send(const struct tracking *t, struct slice keys);
/* Handles a message from another worker. Takes ownership of `m`. */
void redirect_on_mail(struct worker *w, struct redirect_mail *m);

#endif

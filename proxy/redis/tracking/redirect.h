/* redirect.h - REDIRECT: invalidations go to another client, which may be on another worker.
 *
 * Threads:   the worker's own; it talks to others by mail.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_REDIRECT_H
#define TWINRING_PROXY_REDIS_TRACKING_REDIRECT_H

#include "proxy/redis/tracking/tracking_state.h"

struct redirect_mail;

/* Finds out whether the client `target` exists in the same pool. The result is stored in t->check,
 * and the client then resumes. */
void redirect_check(struct tracking *t, uint64_t target);
/* Send invalidations to the client's target. `keys` are RESP values. If the target has gone,
 * mode.is_broken is set later. */
void redirect_send(const struct tracking *t, struct slice keys);
/* Takes ownership of the mail. */
void redirect_on_mail(struct worker *w, struct redirect_mail *m);

#endif

/* tracking.h - CLIENT TRACKING: switches it on and off, and reports its state. tracking_state.h
 * defines the terms.
 *
 * The guarantee: after a key has changed, a client that has read it gets an invalidation, or is
 * closed.
 *
 * Threads:   the worker's own.
 * Errors:    where the guarantee cannot be kept, the command is refused with the reason.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_TRACKING_H
#define TWINRING_PROXY_REDIS_TRACKING_TRACKING_H

#include "proxy/session/client_state.h"

/* Call it before CLIENT TRACKING. Returns true if servers or another worker must answer first; the
 * caller then pauses the client. */
bool tracking_must_wait(struct client_conn *c, const struct command *cmd);
/* Answer CLIENT TRACKING, CACHING, GETREDIR or TRACKINGINFO. Returns false if local_redis() must
 * answer instead. */
bool tracking_answer(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* After AUTH or HELLO: another user may have other databases. */
void tracking_on_login(struct client_conn *c);
/* With NOLOOP, invalidate the client's keys after a failed write. Another client's equal write may
 * have been mistaken for this one. */
void tracking_on_failed_write(struct client_conn *c);
/* For RESET. */
void tracking_switch_off(struct client_conn *c);
/* The client closes. */
void tracking_end(struct client_conn *c);
/* True if the client cannot continue in another process, which has other keys and client ids. */
bool tracking_binds(const struct client_conn *c);

/* Call it when the worker has a new view (snapshot), while the old one still exists, and before
 * trackers_adopt(). */
void tracking_adopt(struct worker *w);
/* For a worker with `tracking`: call it before its clients' output is sent. May close clients. */
void tracking_end_turn(struct worker *w);
/* The worker is exiting, and has no clients left. */
void tracking_close(struct worker *w);

#endif

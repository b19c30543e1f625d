/* holds.h - holds back the next request of a client until an earlier one is over.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_SESSION_HOLDS_H
#define TWINRING_PROXY_SESSION_HOLDS_H

#include "proxy/session/client_state.h"

/* HOLD_STEPS, if a client has sent the request: core.routes.hold_client. */
void client_hold(struct request *req);
/* For one with `holds`: must its next request wait? When all are answered, HOLD_STEPS ends. */
bool client_is_held(struct client_conn *c);
/* For a memcached command: is it a flush that would overtake requests for keys that move? Each
 * answer makes the client check again. */
bool client_flush_must_wait(const struct client_conn *c, const struct command *cmd);
/* Answers a request that has set HOLD_WALK, and lets its client continue. */
void client_end_walk(struct request *req, const struct answer *a);

#endif

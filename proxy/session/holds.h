/* holds.h - holds back the next request of a client until an earlier one has finished.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_SESSION_HOLDS_H
#define TWINRING_PROXY_SESSION_HOLDS_H

#include "proxy/session/client_state.h"

/* Set HOLD_STEPS for the client that sent `req`, if a client sent it. For
 * core.routes.hold_client. */
void client_hold(struct request *req);
/* For a client with `holds` set: true if its next request must wait. HOLD_STEPS ends when all its
 * requests are answered. */
bool client_is_held(struct client_conn *c);
/* True if this memcached command is a flush that would overtake the client's requests for keys that
 * are moving. The client checks again after each answer. */
bool client_flush_must_wait(const struct client_conn *c, const struct command *cmd);
/* Answers a request that has set HOLD_WALK, and lets its client continue. */
void client_end_walk(struct request *req, const struct answer *a);

#endif

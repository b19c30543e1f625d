/* holds.h - holds back the next request of a client until an earlier one has finished.
 *
 * A *hold* is one reason for such a wait. client_conn.holds has a bit for each (enum client_hold).
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_SESSION_HOLDS_H
#define TWINRING_PROXY_SESSION_HOLDS_H

#include "proxy/session/client_state.h"

/* Make the client of `req` wait until all its requests are answered (HOLD_STEPS). Does nothing if
 * `req` does not come from a client. Routes call this through core.routes.hold_client. */
void client_hold(struct request *req);
/* The same for the client whose requests are being started, if there is one. That also finds the
 * client of a part of a split request. Servers call this through core.conns.hold_sender. */
void client_hold_sender(struct core *core);
/* Call it for a client that has a hold. Returns true if its next request must still wait. Ends
 * HOLD_STEPS if all the client's requests are answered. */
bool client_is_held(struct client_conn *c);
/* True if this memcached command is a `flush_all` that has to wait. While keys move between
 * servers, a `flush_all` could overtake the client's earlier requests. So during a move, the
 * `flush_all` waits until those requests are answered. Call this function again each time one of
 * those requests is answered. */
bool client_flush_must_wait(const struct client_conn *c, const struct command *cmd);
/* Some commands, such as KEYS, ask several servers in turn, and their client has HOLD_WALK
 * meanwhile. This function answers such a command, and ends that hold. */
void client_end_walk(struct request *req, const struct answer *a);

#endif

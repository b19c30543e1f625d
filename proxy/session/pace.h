/* pace.h - keeps the connections of a user to the user's `rate`.
 *
 * Each request gets a turn: a moment that lies 1/rate seconds behind the turn before it, of any
 * connection and worker. A connection is not read until its turn has come. So connections are
 * served in the order in which they asked, and no request fails.
 *
 * Threads:   the worker's own. The next free turn of a user is atomic.
 * Ownership: the client owns its struct pace.
 */
#ifndef TWINRING_PROXY_SESSION_PACE_H
#define TWINRING_PROXY_SESSION_PACE_H

#include "proxy/session/client_state.h"

/* For a client with a user, before each request. True: the client was paused, and is looked at
 * again when its turn has come. Ask before any other wait; the turn is kept until it is used. */
bool client_awaits_turn(struct client_conn *c);
/* For a client with a user: the request begins, which uses its turn, and is counted. */
void client_use_turn(struct client_conn *c, const struct command *cmd);

bool client_is_paced(const struct client_conn *c);
/* The user's rate has changed: turns that were given out by the old one do not hold. */
void client_renew_pace(struct client_conn *c);
void client_end_pace(struct client_conn *c);

#endif

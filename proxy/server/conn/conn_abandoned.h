/* conn_abandoned.h - remembers abandoned connections to a Redis server. The proxy no longer waits
 * for their replies, but the server may still read a write from them and run it.
 *
 * Such a write must not run after newer writes. So the handshake of the next connection closes the
 * abandoned ones on the server, with CLIENT KILL (handshake.h).
 *
 * Threads:   a worker's own.
 * Ownership: the state is conn.at_server and dest.abandoned.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_ABANDONED_H
#define TWINRING_PROXY_SERVER_CONN_CONN_ABANDONED_H

#include "proxy/server/conn/conn_state.h"

/* Returns the connection's CLIENT ID. Returns 0 if the id is unknown, or must not be used for
 * CLIENT KILL. */
uint64_t conn_server_id(const struct conn *c);
void conn_drop_server_id(struct conn *c);
/* Record the replies to CLIENT ID and INFO server. If they show that the server has restarted, the
 * abandoned connections from before the restart are forgotten. Otherwise CLIENT KILL could hit
 * other clients, to which the new process has given the same ids. */
void conn_learn_server_id(struct conn *c, uint64_t id);
void conn_learn_process(struct conn *c, struct slice info);

/* Call it when no client waits for this connection's replies any more. If the connection has
 * unanswered writes, it is remembered for CLIENT KILL. */
void abandoned_add(const struct conn *c);
/* Forget the connection with this CLIENT ID, because the server will read nothing more from it. */
void abandoned_remove(struct dest *d, uint64_t id);
/* The CLIENT ID of one abandoned connection, or 0 if there is none. */
uint64_t abandoned_first(const struct dest *d);
void abandoned_clear(struct dest *d);

#endif

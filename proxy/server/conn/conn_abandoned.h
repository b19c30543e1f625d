/* conn_abandoned.h - remembers the connections that the proxy has abandoned, but on which a Redis
 * server may still run a write.
 *
 * The handshake of the next connection closes them with CLIENT KILL: handshake.h.
 *
 * Threads:   a worker's own.
 * Ownership: the state is conn.at_server and dest.abandoned.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_ABANDONED_H
#define TWINRING_PROXY_SERVER_CONN_CONN_ABANDONED_H

#include "proxy/server/conn/conn_state.h"

/* The connection's CLIENT ID. Returns 0 if a later connection could not use it for CLIENT KILL. */
uint64_t conn_server_id(const struct conn *c);
void conn_drop_server_id(struct conn *c);
/* The answers to CLIENT ID and INFO server. They may show that the server has restarted. */
void conn_learn_server_id(struct conn *c, uint64_t id);
void conn_learn_process(struct conn *c, struct slice info);

/* No client waits for this connection's replies any more. If it has sent writes, remember it for
 * CLIENT KILL. */
void abandoned_add(const struct conn *c);
/* Forget the connection with this CLIENT ID, because the server will read nothing more from it. */
void abandoned_remove(struct dest *d, uint64_t id);
/* The CLIENT ID of one abandoned connection, or 0 if there is none. */
uint64_t abandoned_first(const struct dest *d);
void abandoned_clear(struct dest *d);

#endif

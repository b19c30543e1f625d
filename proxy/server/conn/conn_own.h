/* conn_own.h - requests that an open connection creates itself, for example to read the server's
 * label.
 *
 * The *label* is the key twinring:label. The coordinator records there which ring the server
 * belongs to, so a proxy can detect that its own topology is outdated (../base/dest_facts.h).
 *
 * Threads:   a worker's own.
 * Ownership: the callback `bottom` gets the reply, and must drop the request.
 * Errors:    if the label shows that our topology is outdated, the proxy stops using the server
 *            (DEST_FENCED), and the later requests on the connection fail.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_OWN_H
#define TWINRING_PROXY_SERVER_CONN_CONN_OWN_H

#include "proxy/server/conn/conn_state.h"

/* Queue the request whose bytes are `head`; they are copied. If `deadline_us` is 0, the pool's
 * timeout applies. */
struct request *conn_queue_own(struct conn *c, const struct op_info *info, struct frame bottom,
			       struct slice head, uint64_t deadline_us);
/* Call it if the server is slow to answer `awaited`. Queues a PING, and ignores its reply. After
 * WAIT or CLIENT PAUSE has blocked a connection, Valkey 9.0 and 9.1.0 stop at a command that they
 * had read in part, until more bytes arrive. */
void conn_nudge(struct conn *c, const struct request *awaited);
/* Make the connection read the label periodically. Call it if the coordinator cannot close this
 * connection with CLIENT KILL. Other connections need not poll. After the coordinator has changed
 * the label, it closes them, and the connections that replace them read the label in their
 * handshake. */
void conn_begin_rereading(struct conn *c);
/* Queue GET twinring:label, if that is due. Only for a connection that reads the label
 * periodically. */
void conn_reread_label(struct conn *c, uint64_t deadline_us);

/* True if the connection may have selected a database other than 0. The twinring:* keys are in
 * database 0, so the connection then needs a Lua script to access them. */
bool conn_needs_script_for_own_keys(const struct conn *c);

#endif

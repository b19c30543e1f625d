/* handshake.h - what a new connection sends and learns before it carries requests.
 *
 * First come the codec's steps: common/proto/handshake_steps.h. A memcached is then asked for its
 * version if a client has used meta commands. A Redis in a pool with `checks_labels` is asked:
 *
 *   CLIENT ID            the number that the server gives this connection
 *   CLIENT KILL ID none  closes nothing, and shows whether a coordinator could close this one
 *   INFO server          the run id: it shows a restart, after which the server reuses numbers
 *   CLIENT KILL ID n     for each earlier connection that may still bring the server a write which
 *                        timed out: it must not run after a later write on this connection
 *   GET twinring:label   which ring the server has seen: common/model/pool/label.h
 *
 * A server that does not know or not allow one of them is used without it. If the server cannot
 * answer now, the connection fails, and the next one asks again. In any pool, a server with
 * replicas is then asked for its role, and a node of a Cluster for its id. A lane of
 * database_lanes.h selects its database last.
 *
 * Threads:   a worker's own.
 * Ownership: the state is conn.handshake, which the connection frees.
 * Errors:    other than ERR_NONE: the caller closes the connection with it.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_HANDSHAKE_H
#define TWINRING_PROXY_SERVER_CONN_HANDSHAKE_H

#include "proxy/server/conn/conn_state.h"

struct handshake *handshake_new(void);
/* Call it when the socket has connected. The state becomes CONN_GREETING, and CONN_READY when the
 * handshake is complete. */
void handshake_begin(struct conn *c);
/* Call it when the socket is closed. The connection may try another socket afterwards. */
void handshake_reset(struct conn *c);

/* In CONN_GREETING: the bytes to send, and the request that the next reply belongs to. */
struct outq *handshake_output(const struct conn *c);
const struct op_info *handshake_awaited(const struct conn *c);
enum err handshake_on_reply(struct conn *c, struct slice bytes, const struct reply *reply);
/* True until the handshake's first command is answered. */
bool handshake_is_at_start(const struct conn *c);
/* True if the handshake is paused, until conn.deadline_us at most, to wait for the next step of a
 * ring change. */
bool handshake_pauses(const struct conn *c);
void handshake_resume(struct conn *c);

/* The server has closed a connection that has carried no request yet, perhaps because it does not
 * know a handshake command. Returns true if the caller should connect again without that command,
 * unless *err_out is set. */
bool handshake_on_hangup(struct conn *c, enum err *err_out);
/* Call it when a connection that has carried no request ends with a failure of the server. */
void handshake_on_failure(const struct conn *c);

#endif

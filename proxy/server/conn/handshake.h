/* handshake.h - what a new server connection sends and learns before it carries requests.
 *
 * The handshake begins with the protocol's own steps, such as the login
 * (common/proto/handshake_steps.h). What follows depends on the server. A memcached is asked for
 * its version, if a client has used meta commands. A Redis gets these commands, if an agent may
 * manage its pool (`checks_labels`):
 *
 *   CLIENT ID            the id that the server has given this connection
 *   CLIENT KILL ID max   no connection has the id INT64_MAX, so this closes nothing. It tests
 *                        whether a coordinator or a later connection could close this one
 *   INFO server          the run_id reveals a restart, after which the server reuses client ids
 *   CLIENT KILL ID n     closes each earlier connection with a write that has timed out, so that
 *                        this write cannot run after newer writes on the new connection
 *   GET twinring:label   the ring that the coordinator last recorded: common/model/pool/label.h
 *
 * If a server does not know or does not allow one of these commands, the proxy does without it. If
 * the server's error is only temporary, the connection fails, and the next connection asks again.
 *
 * In any pool, a server with replicas is then asked for its role, and a node of a Cluster is asked
 * for its id. A connection for a database other than 0 (database_lanes.h) sends SELECT last.
 *
 * Threads:   a worker's own.
 * Ownership: the state is conn.handshake, which the connection frees.
 * Errors:    if a function returns an error, the caller closes the connection with that error.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_HANDSHAKE_H
#define TWINRING_PROXY_SERVER_CONN_HANDSHAKE_H

#include "proxy/server/conn/conn_state.h"

struct handshake *handshake_new(void);
/* Call it when the socket has connected. The connection's state becomes CONN_GREETING. It becomes
 * CONN_READY when the handshake is complete. */
void handshake_begin(struct conn *c);
/* Call it when the socket is closed. The connection may try another socket afterwards. */
void handshake_reset(struct conn *c);

/* The next three functions are for the state CONN_GREETING. handshake_output() returns the bytes to
 * send. handshake_awaited() returns the command that the next reply belongs to. */
struct outq *handshake_output(const struct conn *c);
const struct op_info *handshake_awaited(const struct conn *c);
enum err handshake_on_reply(struct conn *c, struct slice bytes, const struct reply *reply);
/* True until the handshake's first command is answered. */
bool handshake_is_at_start(const struct conn *c);
/* True if the handshake is paused, because the server is already at the next step of a ring change,
 * and this proxy is not. The pause ends at conn.deadline_us at the latest. */
bool handshake_pauses(const struct conn *c);
void handshake_resume(struct conn *c);

/* Call it when the server has closed a connection that has carried no request yet. Some servers do
 * that when they do not know one of the handshake's commands. If that may be the cause, the
 * function returns true. Normally the caller should then connect again, and the next handshake
 * omits the suspected command. But if the connection cannot work without that command, the function
 * also sets *err_out, and the caller should close the connection with that error. */
bool handshake_on_hangup(struct conn *c, enum err *err_out);
/* Call it when the server fails on a connection that has carried no request yet. */
void handshake_on_failure(const struct conn *c);

#endif

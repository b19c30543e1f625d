/* conn_redis.h - what a connection to a Redis server asks before it carries requests.
 *
 * Only in pools with `checks_labels`, behind the codec's own handshake, in this order:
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
 * replicas is then asked for its role: conn_role.h.
 *
 * Threads:   the worker's own.
 * Ownership: what is learnt is kept in the connection and in its destination.
 * Errors:    an answer that forbids the use of the connection becomes an enum err.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_REDIS_H
#define TWINRING_PROXY_SERVER_CONN_REDIS_H

#include "proxy/server/conn.h"

/* Append the next question to `out`. NULL: all is asked, and the connection may carry requests. */
const struct op_info *conn_redis_ask(struct conn *c, struct scratch *out);
/* The answer to it. Other than ERR_NONE: this connection must not be used. ERR_OLD_RING, ERR_STALE:
 * nor must the server be, by this topology. If it sets `awaits_step`, ask nothing until
 * `deadline_us`, and then for the label again. */
enum err conn_redis_answer(struct conn *c, struct slice bytes, const struct reply *reply);
/* The server cannot answer the greeting now. Returns the error with which the connection ends. */
enum err conn_redis_ask_later(const struct conn *c, struct slice reply);

/* No coordinator can close this connection, so it has to notice a new label by itself. If that is
 * due, queue GET twinring:label in front of `req`. When the label stops this proxy, the requests
 * behind it fail. */
void conn_redis_reread_label(struct conn *c, const struct request *req);

/* No client waits for replies from this connection any more, but the server may still read writes
 * from it. The next connection to that server has it closed (CLIENT KILL). */
void conn_redis_abandon(const struct conn *c);
/* The server will read nothing more from it: all is answered, or the server has closed it. */
void conn_redis_forget(const struct conn *c);

/* Has it sent writes that are not answered? */
bool conn_redis_has_writes(const struct conn *c);
/* What clients are told when a server refuses the handshake: its reason if that is known, else
 * ERR_CONNECT. */
enum err conn_refusal(struct slice reply);

/* Why the server must not be served by the newest topology, as far as its label is known:
 * ERR_OLD_RING or ERR_STALE. ERR_NONE: it may be. */
enum err dest_label_verdict(const struct dest *d);

#endif

/* conn_unheard.h - limits a connection's asynchronous requests and replies, for which no client
 * waits.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.unheard.
 * Errors:    a request that is dropped is counted and logged.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_UNHEARD_H
#define TWINRING_PROXY_SERVER_CONN_CONN_UNHEARD_H

#include "proxy/server/conn/conn_state.h"

/* For a request with `unheard_bytes`, before conn_queue(). No client holds such requests back, so
 * false means: the server is too far behind (`unheard_max`), and the request has to be dropped. */
bool conn_takes_unheard(struct conn *c, const struct request *req);
/* `n` bytes of the large reply to `req` are here, and it holds up all replies behind it. True: the
 * connection should be closed. */
bool conn_should_give_up(const struct conn *c, const struct request *req, size_t n);

static inline void conn_unheard_on_reply(struct conn *c, size_t bytes)
{
	c->unheard.reply_bytes += bytes;
}

static inline void conn_unheard_on_empty_queue(struct conn *c)
{
	c->unheard.reply_bytes = 0;
}

#endif

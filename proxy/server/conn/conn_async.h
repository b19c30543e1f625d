/* conn_async.h - limits how many asynchronous requests, and how many unwanted replies, a server
 * connection takes.
 *
 * A request is asynchronous if no client waits for its reply. Because clients do not wait, they
 * keep causing such requests at full speed even if the server is slow. So without a limit, the
 * requests would pile up.
 *
 * A reply is unwanted if nobody waits for it when it arrives, for example because its request has
 * timed out.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.unheard.
 * Errors:    a request that is dropped is counted and logged.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_ASYNC_H
#define TWINRING_PROXY_SERVER_CONN_CONN_ASYNC_H

#include "proxy/server/conn/conn_state.h"

/* Call it before conn_queue() for an asynchronous request. Returns false if the server is too far
 * behind (`unheard_max`). The caller must then drop the request. */
bool conn_takes_async(struct conn *c, const struct request *req);
/* Call it when `n` bytes of a large reply to `req` have arrived. Returns true if the connection
 * should be closed, because nobody wants this reply and it delays all later ones. */
bool conn_should_give_up(const struct conn *c, const struct request *req, size_t n);

static inline void conn_async_on_reply(struct conn *c, size_t bytes)
{
	c->unheard.reply_bytes += bytes;
}

static inline void conn_async_on_empty_queue(struct conn *c)
{
	c->unheard.reply_bytes = 0;
}

#endif

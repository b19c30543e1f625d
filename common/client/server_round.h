/* server_round.h - ask some servers at the same time, and block until they answer or time is up.
 *
 * A round is one such set of queries. It runs a private event loop, so it suits callers that have
 * no loop: twinringctl, and the thread of the agent's web page.
 *
 * Threads:   one. server_round_wait() and server_round_wait_for() block that thread.
 * Ownership: a struct round_call is the caller's, and must last until server_round_free().
 * Errors:    if a server does not answer, its round_call has the reason in `why`. The process
 *            aborts if no file descriptor is left.
 */
#ifndef TWINRING_COMMON_CLIENT_SERVER_ROUND_H
#define TWINRING_COMMON_CLIENT_SERVER_ROUND_H

#include "common/base/list.h"
#include "common/client/server_conn.h"

/* The queries to one server. */
struct round_call {
	struct server_conn *conn;
	/* True when the queries are finished. The caller sets this flag when it has the last answer
	 * that it needs. The round sets the flag if the server fails. */
	bool is_over;
	char why[160]; /* why the server has not answered */

	/* Private. */
	void (*ask)(void *ctx);
	void *ctx;
	LIST_ENTRY(round_call) link;
};

struct server_round;

struct server_round *server_round_new(void);
/* Connect to a server. `ask` sends the queries on call->conn, once the connection is up. */
void server_round_add(struct server_round *r, struct round_call *call,
		      const struct server_peer *peer, void (*ask)(void *ctx), void *ctx);
/* Return when all calls have finished, or after `timeout_ms`. */
void server_round_wait(struct server_round *r, uint32_t timeout_ms);

/* The round's event loop, for code that makes its own connections, such as a primary_search. Free
 * such connections before you free the round. */
struct io_loop *server_round_loop(struct server_round *r);
/* Return when is_done(ctx) is true, or after `timeout_ms`. */
void server_round_wait_for(struct server_round *r, uint32_t timeout_ms,
			   bool (*is_done)(const void *ctx), const void *ctx);

/* Close the connections of all calls. Sets *r to NULL; does nothing for NULL. */
void server_round_free(struct server_round **r);

#endif

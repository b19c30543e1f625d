/* gate.h - the gate: decides whether a request may go to its Redis server now, and on which
 * connection.
 *
 * A request that has been sent cannot be taken back, even if its client gives up. So a write is
 * sent only when the server can run it at once. Until then the write waits in its retry queue.
 *
 * The usual obstacle is WAIT, which the proxy sends after writes to confirm that a replica has
 * them. Redis runs no later request of that connection until the WAIT ends. Meanwhile reads take a
 * second connection, the *bypass*. But a read must not overtake earlier requests. So it may use the
 * bypass only after the server has run all requests that precede the WAIT. README.md, "The gate",
 * lists all cases.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_RETRY_GATE_H
#define TWINRING_PROXY_RETRY_GATE_H

#include "proxy/server/conn/conn_state.h"

enum gate_action {
	GATE_GO,
	GATE_PING,	  /* the connection is not open, or is silent: send a PING first */
	GATE_AWAIT_REACH, /* wait until the server has run all requests that precede the WAIT */
	GATE_AWAIT_COPY,  /* wait until a replica confirms writes again */
};

struct gate {
	enum gate_action action;
	struct lane_choice via;
	struct conn *conn; /* the connection for `via`; NULL: it has to be opened */
	bool is_stalled;   /* with GATE_AWAIT_COPY: the WAIT in flight is slow */
};

/* `writes` is true if the request may change something. If the request's client has other requests
 * in flight on the bypass, pass that connection as `in_use`, so that a read uses the same
 * connection and stays behind them. Otherwise pass NULL. */
struct gate gate_for(const struct dest *d, const struct request *req, bool writes,
		     const struct conn *in_use);

#endif

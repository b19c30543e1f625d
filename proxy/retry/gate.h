/* gate.h - the gate: decides whether a request may go to its Redis server now.
 *
 * A request that has been sent cannot be taken back, even if its client gives up. So a write is
 * sent only when the server can run it at once. Until then the write waits in its retry queue.
 *
 * README.md, "The gate", lists the cases.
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
	GATE_PING,	    /* the connection is not open, or is silent: send a PING first */
	GATE_AWAIT_REPLICA, /* wait until a replica confirms writes again */
};

struct gate {
	enum gate_action action;
	struct lane_choice via;
	struct conn *conn; /* the connection for `via`; NULL: it has to be opened */
};

/* `writes` is true if the request may change something. */
struct gate gate_for(const struct dest *d, const struct request *req, bool writes);

#endif

/* handover.h - a worker's part in an upgrade, in which the old proxy process passes its clients to
 * the new process. The main thread's part is in process/takeover.c.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_HANDOVER_H
#define TWINRING_PROXY_WORKER_HANDOVER_H

#include "proxy/session/client_state.h"

/* A client that is being passed between the processes. It has no request in flight. */
struct moved_client {
	int fd;
	uint16_t listener;
	bool is_of_sentinel; /* its listener has `sentinel`, so no worker serves it */
	/* While a pub/sub subscriber is handed over, the two processes talk on a channel of their
	 * own (redis/pubsub/subscriber_move.h). This token is part of that channel's name. It is 0
	 * for other clients. */
	uint64_t move_token;
	struct session session;
	char *user; /* the name of session.user, or NULL */
	uint32_t n; /* how many bytes of its next request have already arrived */
	char bytes[];
};

/* Call it at the end of each loop iteration during a handover. Each client that can be handed over
 * is removed from this worker, and posted to the main thread (MAIN_MOVED). From the clients that
 * cannot be handed over yet, the worker reads no new requests. */
void clients_leave(struct worker *w);
/* Resume a client from the old process. Takes ownership of `m`. */
void client_arrive(struct worker *w, struct moved_client *m);
/* Free the client and close its socket. Sets *m to NULL. */
void moved_client_free(struct moved_client **m);

#endif

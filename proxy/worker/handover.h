/* handover.h - passes clients to a new process, and takes them from an old one: process/takeover.c.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_HANDOVER_H
#define TWINRING_PROXY_WORKER_HANDOVER_H

#include "proxy/session/client_state.h"

/* A client without a request in flight. */
struct moved_client {
	int fd;
	uint16_t listener;
	uint64_t move_token; /* of a subscriber: redis/pubsub/subscriber_move.h; else 0 */
	struct session session;
	char *user; /* the name of session.user, or NULL                */
	uint32_t n; /* how many bytes of its next request have already arrived */
	char bytes[];
};

/* Call it at the end of a loop iteration. Each client that can be handed over is closed in this
 * worker, and posted to the main thread (MAIN_MOVED). No new requests are read from the other
 * clients. */
void clients_leave(struct worker *w);
/* Resume a client from the old process. Takes ownership of `m`. */
void client_arrive(struct worker *w, struct moved_client *m);
/* Also closes its socket. Sets *m to NULL. */
void moved_client_free(struct moved_client **m);

#endif

/* client.h - one client connection: reads requests and writes replies.
 *
 * Corking:   while a client waits for more replies, they are gathered for 1 ms at the most, so
 *            that they leave in one packet.
 * Limits:    a client that has too much in flight or reads too slowly is not read until it has
 *            caught up.
 * Memory:    at most 250 bytes while idle, its share of the loop included: a buffer is held only
 *            while bytes are pending. 8,000 idle clients take about 1.2 MiB.
 *
 * Threads:   its worker's own.
 * Ownership: the worker's list. Closed clients are freed at the end of the turn.
 * Errors:    a client is closed when its socket fails or when it breaks the protocol; the log and
 *            the pool's metrics say so.
 */
#ifndef TWINRING_PROXY_WORKER_CLIENT_H
#define TWINRING_PROXY_WORKER_CLIENT_H

#include "proxy/session/client_state.h"

/* For worker.hooks. */
extern const struct client_hooks client_hooks;

/* Take over an accepted, non-blocking descriptor. */
void client_new(struct worker *w, int fd, uint16_t listener);
/* Answer the requests that have arrived, take no more, then close. */
void client_finish(struct client_conn *c);
/* For once a second: idle, stuck and lingering clients. */
void client_check(struct client_conn *c, uint32_t now_s);

/* At the end of the turn: send replies to worker.output.dirty and worker.output.corked. */
void clients_flush(struct worker *w);

#endif

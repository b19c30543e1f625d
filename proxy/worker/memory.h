/* memory.h - decides which clients are read when the buffers approach `memory_max`.
 *
 * Small, complete requests are accepted as long as a quarter of `memory_max` is free. If their
 * client has nothing else in flight, they are accepted until `memory_max` is exceeded by a quarter.
 * A large request that is still arriving must not use the last quarter, so its client is paused.
 * While any client is paused for this reason, shortage_watch() checks every 10 ms. It
 *
 * - resumes the clients whose requests fit into the free memory, partly read requests first;
 * - resumes one client if no request fits, so that each is served eventually (CLIENT_GRANTED);
 * - pauses that client again if it sends nothing;
 * - closes the client that holds the most unread replies, if no memory is free at all.
 *
 * The codec refuses a request that is larger than `memory_max` itself:
 * codec_limits.request_max_bytes.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_MEMORY_H
#define TWINRING_PROXY_WORKER_MEMORY_H

#include "proxy/session/client_state.h"

void shortage_init(struct worker *w);
void shortage_fini(struct worker *w);

/* Must the client wait for memory before its next request is read? */
bool client_lacks_memory(const struct client_conn *c);
/* A client was paused, perhaps for memory. */
void shortage_watch(struct worker *w);

#endif

/* memory.h - decides which clients are read while memory_max is reached.
 *
 * Small requests that are complete pass as long as a quarter of memory_max is free; those of a
 * client with nothing else in flight, even when memory_max is exceeded by a quarter. A large
 * request that is still coming in must not use the last quarter: its client is paused. While a
 * client is paused for this reason, shortage_watch() checks every 10 ms, and
 *
 *   - resumes clients whose requests fit into the free memory; a request that has begun goes
 *     first;
 *   - resumes one client if no request fits, so that each is served in the end (CLIENT_GRANTED);
 *   - pauses that client again if it sends nothing;
 *   - closes the client that holds the most unread replies if no memory is free at all.
 *
 * A request larger than memory_max itself is refused by the codec: codec_limits.request_max_bytes.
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

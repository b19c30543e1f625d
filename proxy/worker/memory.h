/* memory.h - decides from which clients the worker reads when the buffers approach `memory_max`.
 *
 * The worker pauses a client when the buffers reach a limit, which depends on the client. For a
 * client in the middle of a large request, the limit is 75 % of `memory_max`. For most other
 * clients it is 100 %. It is 125 % for a client that has no request in flight and few unread
 * replies. While memory is short, a timer runs every 10 ms. The timer
 *
 * - resumes a client if the total of all buffers is below the limit for that client again, or if
 *   the client's partly read request fits into the free memory;
 * - if no paused client's request fits, and no resumed client is still sending its request, resumes
 *   the client whose request lacks the fewest bytes, so that every client is served eventually;
 * - pauses a resumed client again if the total is still over the limit, and the client has sent
 *   nothing for 2 s (this clears CLIENT_GRANTED);
 * - closes one client if the buffers have been nearly full for 4 s (core_is_nearly_full()). It is
 *   the client of any worker that holds the most bytes, among those that have sent requests ahead
 *   and have read nothing for 3 s. A client that only reads its replies late is not closed.
 *
 * A single request that is larger than `memory_max` is refused by the codec:
 * codec_limits.request_max_bytes.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_MEMORY_H
#define TWINRING_PROXY_WORKER_MEMORY_H

#include "proxy/session/client_state.h"

void shortage_init(struct worker *w);
void shortage_fini(struct worker *w);

/* True if the client must wait for memory before its next request is read. */
bool client_lacks_memory(const struct client_conn *c);
/* True if the client holds much memory, has sent requests ahead, and cannot start them. */
bool client_holds_pipeline(const struct client_conn *c);
/* Call it when a client was paused, in case the reason was memory. Starts the timer. */
void shortage_watch(struct worker *w);

#endif

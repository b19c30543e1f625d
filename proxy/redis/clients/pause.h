/* pause.h - CLIENT PAUSE: pauses this worker's clients of one pool for a time.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_CLIENTS_PAUSE_H
#define TWINRING_PROXY_REDIS_CLIENTS_PAUSE_H

#include "proxy/session/client_state.h"

/* Pauses the pool's writes until `end_us`. If `for_all` is true, reads are paused too. `end_us` is
 * a time of the monotonic clock. */
void pause_begin(struct worker *w, const char *pool, bool for_all, uint64_t end_us);
void pause_cancel(struct worker *w, const char *pool);
void pauses_free(struct worker *w);
/* Call it for a new client. If the client's pool is paused, this pauses the client too. */
void client_join_pause(struct client_conn *c);
/* For a client whose writes are paused (HOLD_WRITES): true if this command must wait. */
bool client_pause_stops(const struct command *cmd);
/* True if the listener through which the client connected leads to this pool. */
bool client_is_of_pool(const struct client_conn *c, const char *pool);

#endif

/* progress.h - how a worker increments a primary's progress counter, the key twinring:progress. The
 * counter is incremented after writes, and is replicated with them. So in a failover, the instance
 * with the highest counter has the newest data (redis_progress.h).
 *
 * The worker normally uses INCR. The server refuses INCR if it is out of memory, or if the Redis
 * user lacks the permission. The worker then falls back to a script. If the server refuses the
 * script too, the worker stops counting. Some time after a refusal of either kind, the worker tries
 * INCR again, because the cause may have gone.
 *
 * Threads:   the worker's own.
 * Ownership: the state is dest.counter.
 * Errors:    if a server's writes cannot be counted, a warning is logged once.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_PROGRESS_H
#define TWINRING_PROXY_SERVER_BASE_PROGRESS_H

#include "proxy/server/base/dest.h"

/* True if the server has a counter: it has replicas, and the coordinator manages them. */
bool progress_is_kept(const struct dest *d);
/* Returns the method to use for the next increment. */
enum progress_way progress_way_now(struct dest *d);
/* Record the server's reply to an increment that used the method `way`. */
enum progress_result progress_on_reply(struct dest *d, enum progress_way way, struct slice reply);

#endif

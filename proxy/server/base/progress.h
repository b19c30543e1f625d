/* progress.h - how a worker increments the progress counter of one primary. That counter shows, in
 * a failover, which instance has the newest data: redis_progress.h.
 *
 * The worker normally uses INCR. If the server refuses that, the worker falls back for a while to a
 * script, or to not counting. Then it tries INCR again, because the server may have free memory
 * again, or its user may have been given the permission.
 *
 * Threads:   the worker's own.
 * Ownership: the state is dest.counter.
 * Errors:    the log says once that a server's writes are not counted.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_PROGRESS_H
#define TWINRING_PROXY_SERVER_BASE_PROGRESS_H

#include "proxy/server/base/dest.h"

/* True if the server has a counter: it has replicas, and the coordinator manages them. */
bool progress_is_kept(const struct dest *d);
/* The method to use for the next increment. */
enum progress_way progress_way_now(struct dest *d);
/* Record the server's reply to an increment that used the method `way`. */
enum progress_result progress_on_reply(struct dest *d, enum progress_way way, struct slice reply);

#endif

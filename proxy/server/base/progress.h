/* progress.h - how a worker raises the progress counter of one primary: redis_progress.h.
 *
 * After a refusal the next method is used for a while. Then INCR is tried again, because the server
 * may have free memory again, or its user may have been given the permission.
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
/* The way to count now. */
enum progress_way progress_way_now(struct dest *d);
/* The server has answered a request that was made in this way. */
enum progress_result progress_on_reply(struct dest *d, enum progress_way way, struct slice reply);

#endif

/* redis_progress.h - raise the progress counter (REDIS_PROGRESS_KEY) of a primary.
 *
 * The counter grows with writes, so after a failure it shows which of a shard's Redis instances has
 * the newest data. Normally INCR raises it. If the server refuses INCR, a script raises the counter
 * instead. A server refuses INCR if the ACL of the pool's user forbids it, or if the server is out
 * of memory. Even a full server runs deletes, and those must be counted. If the server refuses the
 * script too, writes continue without being counted.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the requests are constants.
 * Errors:    enum progress_result.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_PROGRESS_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_PROGRESS_H

#include "common/base/slice.h"

/* The ways to raise the counter, in the order in which they are tried. */
enum progress_way { PROGRESS_BY_INCR, PROGRESS_BY_SCRIPT, PROGRESS_NOT_COUNTED };

enum progress_result {
	PROGRESS_RAISED,
	PROGRESS_NO_WRITES, /* the server refuses all writes now, e.g. -READONLY or -MISCONF */
	PROGRESS_TRY_NEXT,  /* the server takes writes, but not this way of counting */
};

/* The request that raises the counter. `way` must not be PROGRESS_NOT_COUNTED. */
struct slice redis_progress_request(enum progress_way way);
/* A variant of the request for PROGRESS_BY_SCRIPT, which raises the counter in database 0. Use it
 * on a connection that may have selected another database. */
struct slice redis_progress_request_in_database_0(void);
enum progress_result redis_progress_result(struct slice reply);

/* The way to try after the result PROGRESS_TRY_NEXT. */
static inline enum progress_way redis_progress_next_way(enum progress_way way)
{
	return way == PROGRESS_BY_INCR ? PROGRESS_BY_SCRIPT : PROGRESS_NOT_COUNTED;
}

#endif

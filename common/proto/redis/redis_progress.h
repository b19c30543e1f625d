/* redis_progress.h - raise the progress counter (REDIS_PROGRESS_KEY) of a primary.
 *
 * The counter grows with writes, so it shows which instance has the newest data. Normally INCR
 * raises it. But a full server refuses INCR while it still runs deletes, and the pool's user may
 * not be allowed to use INCR. In those cases a script raises the counter. If the server refuses the
 * script too, writes continue without being counted.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the requests are constants.
 * Errors:    enum progress_result.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_PROGRESS_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_PROGRESS_H

#include "common/base/slice.h"

/* In the order in which they are tried. */
enum progress_way { PROGRESS_BY_INCR, PROGRESS_BY_SCRIPT, PROGRESS_NOT_COUNTED };

enum progress_result {
	PROGRESS_RAISED,
	PROGRESS_NO_WRITES, /* the server takes no writes now: its role, its replicas or its disk */
	PROGRESS_TRY_NEXT,  /* the server takes writes, but not this way of counting */
};

/* `way` is not PROGRESS_NOT_COUNTED. */
struct slice redis_progress_request(enum progress_way way);
/* PROGRESS_BY_SCRIPT, for a connection that may have selected another database. */
struct slice redis_progress_request_in_database_0(void);
enum progress_result redis_progress_result(struct slice reply);

/* After PROGRESS_TRY_NEXT. */
static inline enum progress_way redis_progress_next_way(enum progress_way way)
{
	return way == PROGRESS_BY_INCR ? PROGRESS_BY_SCRIPT : PROGRESS_NOT_COUNTED;
}

#endif

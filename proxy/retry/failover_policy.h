/* failover_policy.h - the retry policy for a server with replicas. It sends each try (queue.h) to
 * the newest known primary.
 *
 * The reply to a write is normally delivered only after a check has confirmed that a replica has
 * the write too (server/conn/conn_confirm.h). If that check fails:
 * - The request is *held*. The policy asks the current primary whether it has the write
 *   (write_check.h), and delivers the reply if it does.
 * - If the client of a pop has already got an error, the pop is *stray*. Once the primary proves
 *   that it has run the pop, the popped elements are put back. There is no time limit for that.
 * - A pop needs no proof if its primary died right after the reply.
 * - A write whose position in its connection is known (server/conn/conn_position.h) is held even
 *   without a reply. It is sent again if the next primary proves that it does not have the write.
 *
 * Threads:   the worker's own.
 * Ownership: as queue.h. A request keeps its snapshot in use, so a ring change waits for it.
 * Errors:    a held request that times out gets the error with which its check failed.
 */
#ifndef TWINRING_PROXY_RETRY_FAILOVER_POLICY_H
#define TWINRING_PROXY_RETRY_FAILOVER_POLICY_H

#include "proxy/retry/queue.h"
#include "proxy/retry/write_check.h"

enum stray_fate {
	STRAY_CONFIRMED,  /* the pop has run, and no failover can undo it */
	STRAY_AT_PRIMARY, /* only the primary `primary_id` is known to have run the pop */
	STRAY_UNPROVEN,	  /* the queue gives up, but a later write check may still prove the pop */
	/* The current primary may not have run the pop. Putting the elements back could duplicate
	 * them. */
	STRAY_IN_DOUBT,
};

/* A pop whose reply no client gets. The argument of core.retry.on_stray_pop, valid during that
 * call. */
struct stray_pop {
	enum stray_fate fate;
	const struct server_pool *pool;
	uint64_t primary_id; /* pool_server.id */
	const char *server;  /* its name in the ring */
	const struct write_origin *origin;
	uint32_t lane;
	uint16_t database; /* lane_choice.database */
	struct slice command, reply;
};

/* With `distribution: single`, blocking pops wait this long after a failover. The failover has just
 * closed the connections of subscribers. Celery reacts by dropping all its connections, even one
 * with an unread element, which would then be lost. Celery notices the closed subscription only
 * after its request to the old primary has been answered, hence DEPOSED_US. */
enum { POLL_DELAY_US = DEPOSED_US + 500000 };

extern const struct retry_policy failover_policy;

#endif

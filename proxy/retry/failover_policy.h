/* failover_policy.h - the retry policy for a server with replicas.
 *
 * A try goes to the newest primary. A request that has run, and whose check has failed, is *held*:
 * its reply is delivered when the primary proves that it has the write (write_check.h). A pop whose
 * client has got an error is *stray*: with the same proof its elements are put back, without a
 * limit in time. A pop needs no proof if its primary died right after the reply. A write that
 * has a position is held also without a reply. It is sent again if the next primary proves that it
 * does not have the write.
 *
 * Threads:   the worker's own.
 * Ownership: as queue.h. A request keeps its snapshot in use, so a ring change waits for it.
 * Errors:    a held request whose time is over gets the error of its check.
 */
#ifndef TWINRING_PROXY_RETRY_FAILOVER_POLICY_H
#define TWINRING_PROXY_RETRY_FAILOVER_POLICY_H

#include "proxy/retry/queue.h"
#include "proxy/retry/write_check.h"

enum stray_fate {
	STRAY_CONFIRMED,  /* every later primary has the pop */
	STRAY_AT_PRIMARY, /* only `primary_id` is known to have it */
	STRAY_UNPROVEN,	  /* the queue ends, but a later write check may still find it */
	/* The primary may not have the pop, and would then get the elements twice. */
	STRAY_IN_DOUBT,
};

/* A pop whose reply no client gets: core.retry.on_stray_pop. Valid during that call. */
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

/* `distribution: single`: blocking pops wait this long after a failover. Subscribers have just been
 * closed, and Celery then drops all its connections, even one with an unread element. It notices
 * the closed subscription only after its request to the old primary has been answered. */
enum { POLL_DELAY_US = DEPOSED_US + 500000 };

extern const struct retry_policy failover_policy;

#endif

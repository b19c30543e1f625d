/* failover_policy.h - the retry policy for a Redis server with replicas. The policy sends each
 * request to the newest known primary, so that requests survive a failover.
 *
 * A *poll* is a pop that the proxy sends on behalf of a blocking command, such as BLPOP.
 *
 * The reply to a write is normally delivered only after a replica has confirmed that it has the
 * write too (server/conn/conn_confirm.h). If that confirmation fails:
 * - The request is *held*. The policy asks the current primary whether that primary has the write.
 *   This question is a *write check* (write_check.h). If the primary has the write, the client gets
 *   the reply.
 * - If the request is a pop whose client has already got an error, the pop is *stray*. Once the
 *   primary proves that it has run the pop, the popped elements are put back. There is no time
 *   limit for that.
 * - As an exception, a pop needs no proof if the primary died right after answering it. A primary
 *   sends the pop to its replicas at the same time as it sends the reply, so the next primary has
 *   almost certainly run the pop too.
 *
 * Threads:   the worker's own.
 * Ownership: as in queue.h. A waiting request keeps its snapshot in use. A ring change cannot
 *            proceed until the old snapshot is released, so the ring change waits for the request.
 * Errors:    if a held request times out, its client gets the error from the failed confirmation.
 */
#ifndef TWINRING_PROXY_RETRY_FAILOVER_POLICY_H
#define TWINRING_PROXY_RETRY_FAILOVER_POLICY_H

#include "proxy/retry/queue.h"
#include "proxy/retry/write_check.h"

enum stray_fate {
	STRAY_CONFIRMED,  /* the pop has run, and no failover can undo it */
	STRAY_AT_PRIMARY, /* only the primary `primary_id` is known to have run the pop */
	/* The queue has stopped waiting for proof. A later write check may still prove that the pop
	 * has run. */
	STRAY_UNPROVEN,
	/* The current primary may not have run the pop. Putting the elements back could duplicate
	 * them. */
	STRAY_IN_DOUBT,
};

/* A pop whose reply no client gets. This struct is passed to core.retry.on_stray_pop, and is valid
 * only during that call. */
struct stray_pop {
	enum stray_fate fate;
	const struct server_pool *pool;
	uint64_t primary_id; /* pool_server.id of the primary that got the pop */
	const char *server;  /* the server's name in the ring */
	const struct write_origin *origin;
	uint32_t lane;
	uint16_t database; /* the Redis database in which the pop ran */
	struct slice command, reply;
};

extern const struct retry_policy failover_policy;

#endif

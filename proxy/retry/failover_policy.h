/* failover_policy.h - the retry policy for a Redis server with replicas. The policy sends each
 * request to the newest known primary, so that requests survive a failover.
 *
 * Terms:
 * - A *try* is a copy of a client's request. The retry queue (queue.h) sends the try, and keeps the
 *   original as an *entry*.
 * - A *pop* is a command that removes elements and returns them, such as LPOP.
 * - A *poll* is a pop that the proxy sends on behalf of a blocking command, such as BLPOP.
 * - A *view* is a worker's snapshot of the topology, together with its connections.
 *
 * The reply to a write is normally delivered only after WAIT has confirmed that a replica has the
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
 * - On some connections, the proxy also writes markers to the server (server/conn/conn_position.h).
 *   The markers show which of the connection's writes have run. A write on such a connection is
 *   held even if no reply has come. If the next primary proves that it does not have the write, the
 *   write is sent again.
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

/* With `distribution: single`, polls wait this long after a failover. The delay is for Celery. A
 * failover closes the connections of subscribers. When Celery notices the closed connection, it
 * closes all its other connections too, and loses any element that one of them has just received.
 * So the proxy must deliver elements only after Celery has noticed. Celery might notice only when
 * its requests in flight at the old primary have ended, which takes up to DEPOSED_US. */
enum { POLL_DELAY_US = DEPOSED_US + 500000 };
/* Call it when the worker has a new view. This function is for pools with `distribution: single`.
 * `was` is the pool's primary in the previous view. If that primary has been replaced, polls to its
 * successor wait for POLL_DELAY_US. */
void failover_delay_polls(const struct dest *was);

extern const struct retry_policy failover_policy;

#endif

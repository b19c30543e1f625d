/* replica_wait.h - waits until a replica has all writes that a primary has run so far.
 *
 * The wait must cover the writes of all connections, not just our own. But since Redis 7.2, WAIT
 * covers only what its own connection has changed. So our connection first makes a change of its
 * own. Redis replicates in order, so a replica that has this change also has all earlier writes.
 *
 * That change is an increment of the progress counter, a key that shows how new a Redis's data is
 * (agent/promote/progress.h). The counter has to be incremented after writes anyway. If the server
 * has no such counter, the connection sends a PUBLISH instead, which is also replicated.
 *
 * After a promotion, the connection may still lead to the old primary. The wait then fails, because
 * the old primary has no replicas any more.
 *
 * Threads:   the event loop's thread. `done` is never called from within replica_wait_start().
 * Ownership: the caller owns the struct. It must last until `done` is called, or until the
 *            connection is freed.
 * Errors:    `done` gets the reason for a failure, even for a broken connection.
 */
#ifndef TWINRING_AGENT_SERVER_REPLICA_WAIT_H
#define TWINRING_AGENT_SERVER_REPLICA_WAIT_H

#include "agent/server/failure.h"
#include "common/client/server_conn.h"
#include "common/proto/redis/redis_progress.h"

/* The timeout of WAIT. If no replica answers, later requests on the connection are delayed this
 * long. */
enum { REPLICA_WAIT_MS = 500 };

enum replica_rule {
	REPLICA_RULE_NEVER, /* never wait, as for a server without replicas */
	/* Wait, unless the key REDIS_COPIES_KEY is 1. With that value, the coordinator allows the
	 * primary to continue without a replica. */
	REPLICA_RULE_BY_KEY,
	REPLICA_RULE_ALWAYS,
};

/* Returns whether a ring change must wait for this server's replicas. See
 * server_moves_wait_for_replica(). */
enum replica_rule replica_rule_of(const struct pool_spec *pool, const struct server_spec *s);

/* `why` is NULL after success. */
typedef void (*replica_wait_fn)(void *ctx, const char *why);

struct replica_wait {
	struct server_conn *conn;
	replica_wait_fn done;
	void *ctx;
	enum progress_way way;
	/* the server has refused to increment the counter by the method in `way`, so the next
	 * method must be tried */
	bool must_count_again;
	bool runs;
	bool alone;		/* after success: the primary continues without a replica */
	char why[160];		/* the text of the first failure */
	enum failure_code code; /* the code of that failure */
};

/* `conn` must be up, `rule` must not be REPLICA_RULE_NEVER, and no earlier wait of `w` may be
 * running. */
void replica_wait_start(struct replica_wait *w, struct server_conn *conn, enum replica_rule rule,
			replica_wait_fn done, void *ctx);
/* As replica_wait_start(), for a caller that has written nothing. It does not increment the
 * progress counter. */
void replica_wait_check(struct replica_wait *w, struct server_conn *conn, enum replica_rule rule,
			replica_wait_fn done, void *ctx);

#endif

/* replica_wait.h - wait until a replica has everything that a primary has run so far.
 *
 * The wait covers the writes of all connections, not only of ours. Since Redis 7.2 WAIT counts only
 * what its own connection has changed. So our connection first makes a change of its own. It raises
 * the progress counter (agent/promote/progress.h), which the writes need anyway. On a server
 * without that counter it sends a PUBLISH. A primary that was replaced has no replica any more, and
 * so the wait fails there.
 *
 * Threads:   the loop's. `done` is never called from within replica_wait_start().
 * Ownership: the caller owns the struct. It must last until `done` is called, or until the
 *            connection is freed.
 * Errors:    `done` gets the reason, also when the connection breaks.
 */
#ifndef TWINRING_AGENT_SERVER_REPLICA_WAIT_H
#define TWINRING_AGENT_SERVER_REPLICA_WAIT_H

#include "agent/server/failure.h"
#include "common/client/server_conn.h"
#include "common/proto/redis/redis_progress.h"

/* Later requests of the connection wait this long if no replica answers. */
enum { REPLICA_WAIT_MS = 500 };

enum replica_rule {
	REPLICA_RULE_NEVER,  /* the server has no replicas */
	REPLICA_RULE_BY_KEY, /* unless REDIS_COPIES_KEY says that the primary continues alone */
	REPLICA_RULE_ALWAYS,
};

/* See server_moves_wait_for_replica(). */
enum replica_rule replica_rule_of(const struct pool_spec *pool, const struct server_spec *s);

/* `why` is NULL after success. */
typedef void (*replica_wait_fn)(void *ctx, const char *why);

struct replica_wait {
	struct server_conn *conn;
	replica_wait_fn done;
	void *ctx;
	enum progress_way way;
	bool must_count_again; /* the server has refused the last way of raising the counter */
	bool runs;
	bool alone;		/* after success: the primary continues without a replica */
	char why[160];		/* the first failure ... */
	enum failure_code code; /* ... and its code */
};

/* `conn` must be up, `rule` must not be REPLICA_RULE_NEVER, and no earlier wait of `w` may be
 * running. */
void replica_wait_start(struct replica_wait *w, struct server_conn *conn, enum replica_rule rule,
			replica_wait_fn done, void *ctx);
/* As replica_wait_start(), for a caller that has written nothing. It does not raise the progress
 * counter. */
void replica_wait_look(struct replica_wait *w, struct server_conn *conn, enum replica_rule rule,
		       replica_wait_fn done, void *ctx);

#endif

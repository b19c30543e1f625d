/* copy_wait.h - wait until a replica has everything that a primary has run so far.
 *
 * The wait covers the writes of all connections, not only of ours. Since Redis 7.2 WAIT counts
 * only what its own connection has changed. So the progress counter is raised first, which the
 * writes need anyway; where there is none, a PUBLISH is the change. A primary that was replaced has
 * no replica any more, and so the wait fails there.
 *
 * Threads:   the loop's. `done` never comes from within copy_wait_start().
 * Ownership: the caller owns the struct. It must last until `done` is called, or until the
 *            connection is freed.
 * Errors:    `done` gets the reason, also when the connection breaks.
 */
#ifndef TWINRING_AGENT_SERVER_COPY_WAIT_H
#define TWINRING_AGENT_SERVER_COPY_WAIT_H

#include "common/client/server_conn.h"
#include "common/proto/redis/redis_progress.h"

/* Later requests of the connection wait for so long if no replica answers. */
enum { COPY_WAIT_MS = 500 };

enum copy_rule {
	COPY_NEVER,  /* the server has no replicas */
	COPY_BY_KEY, /* unless REDIS_COPIES_KEY says that the primary goes on alone */
	COPY_ALWAYS,
};

/* See server_moves_wait_for_replica(). */
enum copy_rule copy_rule_of(const struct pool_spec *pool, const struct server_spec *s);

/* `why` is NULL after success. */
typedef void (*copy_wait_fn)(void *ctx, const char *why);

struct copy_wait {
	struct server_conn *conn;
	copy_wait_fn done;
	void *ctx;
	enum progress_way way;
	bool must_count_again; /* the server has refused the last way */
	bool runs;
	bool alone;    /* after success: the primary goes on without a replica */
	char why[160]; /* the first failure */
};

/* `conn` is up, `rule` is not COPY_NEVER, and no earlier wait of `w` runs. */
void copy_wait_start(struct copy_wait *w, struct server_conn *conn, enum copy_rule rule,
		     copy_wait_fn done, void *ctx);
/* The same for a caller that has written nothing: the progress counter stays as it is. */
void copy_wait_look(struct copy_wait *w, struct server_conn *conn, enum copy_rule rule,
		    copy_wait_fn done, void *ctx);

#endif

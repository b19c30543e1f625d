/* side_link.h - a second connection to a primary, for commands that may block.
 *
 * WAIT blocks its connection, and so does a write to a paused primary. On the coordinator's main
 * connection (replica_link.h), a blocked command would look like a failure of the primary. So the
 * coordinator uses this side link for two jobs:
 * - It increments the progress counter, a key that shows how new a Redis's data is (progress.h).
 * - It tests how fast the replicas confirm a write.
 *
 * Threads:   the agent's loop. The callback must not free the link.
 * Ownership: the peer is copied. The callback's arguments are valid only during the call.
 * Errors:    if a command of a test fails, the callback is not called.
 */
#ifndef TWINRING_AGENT_PROMOTE_SIDE_LINK_H
#define TWINRING_AGENT_PROMOTE_SIDE_LINK_H

#include "agent/promote/step_commands.h"
#include "common/client/server_conn.h"

/* Called with the result of a test. `goal` is the replication offset that replicas had to confirm.
 * `early` and `after` are parsed from the primary's INFO replication. `early` shows the state after
 * a first wait of at most LAG_WARNING_MS, and `after` shows the state at the end of the test. */
typedef void (*side_link_test_fn)(void *ctx, uint64_t goal, const struct replica_view *early,
				  const struct replica_view *after);

struct side_link;

/* The peer's timeout must be longer than any `limit_ms` of side_link_test(). */
struct side_link *side_link_new(struct io_loop *loop, const struct server_peer *peer,
				side_link_test_fn done, void *ctx);
/* True if the connection is up, and no reply is outstanding. */
bool side_link_is_idle(const struct side_link *t);
/* Send commands whose replies do not matter. The link must be up. */
void side_link_send(struct side_link *t, const struct batch *commands);
/* Test which replicas confirm a write in time. The test uses WAIT, just as a proxy does. The link
 * must be up. */
void side_link_test(struct side_link *t, uint32_t replicas, uint32_t limit_ms);
/* Sets *t to NULL; does nothing for NULL. */
void side_link_free(struct side_link **t);

#endif

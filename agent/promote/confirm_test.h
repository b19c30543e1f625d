/* confirm_test.h - ask a primary, as a proxy would, which replicas confirm a write in time.
 *
 * WAIT blocks its connection, so the test has one of its own. It changes no key.
 *
 * Threads:   the loop's. The callback must not free the test.
 * Ownership: the peer is copied. The view is good for the callback.
 * Errors:    a test that breaks off or is refused has no result.
 */
#ifndef TWINRING_AGENT_PROMOTE_CONFIRM_TEST_H
#define TWINRING_AGENT_PROMOTE_CONFIRM_TEST_H

#include "agent/promote/copy_view.h"
#include "common/client/server_conn.h"

/* `goal`: the offset that replicas had to confirm. `after`: INFO replication after the wait. */
typedef void (*confirm_test_fn)(void *ctx, uint64_t goal, const struct copy_view *after);

struct confirm_test;

/* The peer's timeout must be longer than any limit of a test. */
struct confirm_test *confirm_test_new(struct io_loop *loop, const struct server_peer *peer,
				      confirm_test_fn done, void *ctx);
/* False: the connection is down, or the last test has not ended. */
bool confirm_test_start(struct confirm_test *t, uint32_t replicas, uint32_t limit_ms);
/* Sets *t to NULL; does nothing for NULL. */
void confirm_test_free(struct confirm_test **t);

#endif

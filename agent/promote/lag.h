/* lag.h - measures the replication lag of each follower, and tests whether it confirms writes in
 * time.
 *
 * A follower is in sync if it is fit, has little replication lag, and is not slow (see below).
 *
 * In a test, the coordinator sends two commands to the primary: first a command that the primary
 * passes on to its replicas, and then WAIT. A follower that often confirms the first command too
 * late is "slow". Writes do not wait for a slow follower.
 *
 * Threads, ownership, errors: as server_case.h. The server must have a record.
 */
#ifndef TWINRING_AGENT_PROMOTE_LAG_H
#define TWINRING_AGENT_PROMOTE_LAG_H

#include "agent/promote/server_case.h"

/* A follower whose lag is below this limit is in sync: writes can wait for its confirmation, and it
 * can take over from the primary. */
enum { IN_SYNC_US = 500000 };
/* `twinringctl status` and `servers` warn of a follower that takes longer than this to confirm a
 * write. */
enum { LAG_WARNING_MS = 500 };

/* Measure each follower's replication progress. Call this only while the recorded primary
 * answers. */
void lag_measure(struct server_case *c);
/* True if the instance is a fit follower, and lagged by at most `age_us` when the primary was last
 * polled. */
bool lag_has_kept_up(const struct server_case *c, const struct instance *instance, uint64_t age_us);
/* True if lag_has_kept_up() is true, and the instance is not slow. */
bool lag_is_in_sync(const struct server_case *c, const struct instance *instance, uint64_t age_us);
bool lag_any_in_sync(const struct server_case *c, uint64_t age_us);
/* True if some follower is in sync, and has all writes that the primary had at `at_us`. */
bool lag_any_has_all(const struct server_case *c, uint64_t at_us);

/* Plan a test, which the caller runs with side_link_test(). Returns the number of followers to wait
 * for, or 0 if no test should run. *limit_ms_out gets how long to wait. */
uint32_t lag_plan_test(const struct server_case *c, uint32_t *limit_ms_out);
/* Process the result of a test. `goal` is the replication offset that followers had to confirm.
 * `after` is the primary's INFO at the end of the wait. */
void lag_on_test(struct server_case *c, uint64_t goal, const struct replica_view *after);
/* Process an intermediate result of a test. This result is used only to warn of a follower that
 * takes longer than LAG_WARNING_MS. `early` is the primary's INFO, taken at most LAG_WARNING_MS
 * after the test began. */
void lag_on_early_test(struct server_case *c, uint64_t goal, const struct replica_view *early);

#endif

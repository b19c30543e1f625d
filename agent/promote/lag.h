/* lag.h - the replication lag of each follower, and whether it confirms writes in time.
 *
 * Threads, ownership, errors: as server_case.h. The case must have a record.
 */
#ifndef TWINRING_AGENT_PROMOTE_LAG_H
#define TWINRING_AGENT_PROMOTE_LAG_H

#include "agent/promote/server_case.h"

/* A follower that lags by less than this can be waited for, and can take over. */
enum { IN_SYNC_US = 500000 };
/* `status` and `servers` warn of a follower that takes longer to confirm a write. */
enum { LAG_WARNING_MS = 500 };

/* Measure each follower's replication progress. The recorded primary must answer. */
void lag_measure(struct server_case *c);
/* True if the instance is a fit follower, and lagged by at most `age_us` when the primary was last
 * polled. */
bool lag_has_kept_up(const struct server_case *c, const struct copy *copy, uint64_t age_us);
/* True if lag_has_kept_up(), and the instance confirms writes in time. */
bool lag_is_in_sync(const struct server_case *c, const struct copy *copy, uint64_t age_us);
bool lag_any_in_sync(const struct server_case *c, uint64_t age_us);
/* True if some follower is in sync, and has all writes that the primary had at `at_us`. */
bool lag_any_has_all(const struct server_case *c, uint64_t at_us);

/* Plan a test of how fast followers confirm a write (side_link_test()). Returns the number of
 * followers to wait for, or 0 for no test. *limit_ms_out: how long to wait. */
uint32_t lag_plan_test(const struct server_case *c, uint32_t *limit_ms_out);
/* Take the result of a test. `goal` is the offset that followers had to confirm. `after` is the
 * primary's INFO at the end of the wait. */
void lag_note_test(struct server_case *c, uint64_t goal, const struct replica_view *after);
/* As lag_note_test(), for the warning only. `early` is the primary's INFO at most LAG_WARNING_MS
 * into the test. */
void lag_note_early_test(struct server_case *c, uint64_t goal, const struct replica_view *early);

#endif

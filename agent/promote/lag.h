/* lag.h - the replication lag of each follower, and whether it confirms writes in time.
 *
 * Threads, ownership, errors: as server_case.h. The case has a record.
 */
#ifndef TWINRING_AGENT_PROMOTE_LAG_H
#define TWINRING_AGENT_PROMOTE_LAG_H

#include "agent/promote/server_case.h"

/* A follower that lags by less than this can be waited for, and can take over. */
enum { IN_SYNC_US = 500000 };
/* `status` and `servers` warn of a follower that takes longer to confirm a write. */
enum { LAG_WARNING_MS = 500 };

/* Record each follower's replication progress. The recorded primary answers. */
void lag_measure(struct server_case *c);
/* True if the instance is a fit follower that has all that the primary had `age_us` before the
 * primary's last view. */
bool lag_has_kept_up(const struct server_case *c, const struct copy *copy, uint64_t age_us);
/* True if lag_has_kept_up(), and the instance confirms writes in time. */
bool lag_is_in_sync(const struct server_case *c, const struct copy *copy, uint64_t age_us);
bool lag_any_in_sync(const struct server_case *c, uint64_t age_us);
/* True if a follower in sync has all that the primary had at this time. */
bool lag_any_has_all(const struct server_case *c, uint64_t at_us);

/* How many followers a test of confirmations has to wait for, and how long. 0: make no test. */
uint32_t lag_plan_test(const struct server_case *c, uint32_t *limit_ms_out);
/* The test has waited for the offset `goal`, and `after` has the primary's INFO from then. */
void lag_note_test(struct server_case *c, uint64_t goal, const struct replica_view *after);
/* The same with the INFO from LAG_WARNING_MS after the beginning of the test. */
void lag_note_early_test(struct server_case *c, uint64_t goal, const struct replica_view *early);

#endif

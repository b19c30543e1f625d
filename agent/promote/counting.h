/* counting.h - the coordinator's rules for maintaining the progress counter, a Redis key that shows
 * which instance has the newest data.
 *
 * To "count" a write is to increment the progress counter after it. Proxies count their own writes,
 * and so does the code that moves keys in a ring change.
 *
 * The coordinator creates the counter. Some writers, such as clients without a proxy, do not count
 * their writes. The coordinator increments the counter on their behalf, and writes into the record
 * that such writers exist. While such writers exist, two instances with equal counters may still
 * have different data. If nobody writes to a server, the coordinator does not write to it either.
 *
 * Threads, ownership, errors: as server_case.h. Call these functions only while the recorded
 * primary answers.
 */
#ifndef TWINRING_AGENT_PROMOTE_COUNTING_H
#define TWINRING_AGENT_PROMOTE_COUNTING_H

#include "agent/promote/server_case.h"

/* Compare the primary's last two views, to find writes that nobody has counted. */
void counting_watch(struct server_case *c);
/* Call it when the coordinator has incremented the counter, and has polled the primary again. */
void counting_on_own_count(struct server_case *c);
/* True if the coordinator should increment the counter, because the primary may have uncounted
 * writes. This increment is not a step: the caller sends it in the background. */
bool counting_is_due(const struct server_case *c);
/* Call it after sending the command that counting_is_due() has asked for. */
void counting_on_sent(struct server_case *c);
/* Put the next step for the counter in *out. Returns false if there is nothing to do now. The
 * primary must be active (healthy_primary_is_active()) and accept writes. */
bool counting_next(struct server_case *c, struct step *out);
/* Returns the "cutoff": the position that the primary will have after its next increment. A replica
 * that has already stopped receiving the primary's writes can never reach this position. All
 * instances receive the same stream of writes, so an instance that reaches the cutoff has
 * everything that such a replica has. Returns zero if the counter does not exist yet. */
struct data_position counting_cutoff(const struct server_case *c);

#endif

/* restart.h - the rules for a server whose primary has restarted while no replica is known to have
 * every acknowledged write.
 *
 * The most up-to-date instance is called the "leader". The leader becomes the primary, but only
 * once the coordinator is certain that no other instance has more writes.
 *
 * Even the leader may be missing acknowledged writes, just as a Redis without replicas can lose
 * writes in a restart. The record keeps the range of the possibly lost writes as a "gap". If an
 * instance later returns with writes from a gap, the coordinator never overwrites that instance's
 * data.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_RESTART_H
#define TWINRING_AGENT_PROMOTE_RESTART_H

#include "agent/promote/server_case.h"

/* True if the Redis at the recorded primary's address answers with another run_id. */
bool restart_has_happened(const struct server_case *c);
/* Returns an instance that may have more writes than `leader`, or NULL if there is none. `leader`
 * must have answered its last poll. */
const struct instance *restart_obstacle(const struct server_case *c, const struct instance *leader);
/* Returns the instance that may become the primary without an operator's decision, or NULL. */
const struct instance *restart_leader(const struct server_case *c);
/* Put in *out the next step that makes `leader` the primary. Returns false if the rules must wait.
 * Pass true as `is_whole` if the leader is the restarted primary itself, and is known to have every
 * acknowledged write. */
bool restart_go_on(struct server_case *c, const struct instance *leader, bool is_whole,
		   struct step *out);

#endif

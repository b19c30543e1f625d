/* restart.h - the rules when the primary has restarted, and no replica is known to have every
 * acknowledged write.
 *
 * The most up-to-date instance becomes the primary (the "leader"), provided that no other instance
 * can have more writes. The leader may have lost writes, just as a server without replicas may in a
 * restart. The record keeps the range of those writes as a "gap". If an instance that has them
 * returns, it is never overwritten.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_RESTART_H
#define TWINRING_AGENT_PROMOTE_RESTART_H

#include "agent/promote/server_case.h"

/* True if the recorded primary's address answers as another process. */
bool restart_has_happened(const struct server_case *c);
/* An instance that may have more writes than `leader`. NULL: there is none. `leader` must
 * answer. */
const struct copy *restart_obstacle(const struct server_case *c, const struct copy *leader);
/* The instance that may become the primary without an operator. NULL: there is none. */
const struct copy *restart_leader(const struct server_case *c);
/* The next step to make `leader` the primary. `is_whole`: the leader is the restarted primary, and
 * is known to have every acknowledged write. False: wait. */
bool restart_go_on(struct server_case *c, const struct copy *leader, bool is_whole,
		   struct step *out);

#endif

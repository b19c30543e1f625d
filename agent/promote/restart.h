/* restart.h - the rules when the primary has restarted, and no replica has proof.
 *
 * The most up-to-date instance continues, if no other instance can have more. It may have lost
 * writes, as a server without replicas may. The record keeps that gap, so that an instance which
 * has these writes is never overwritten.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_RESTART_H
#define TWINRING_AGENT_PROMOTE_RESTART_H

#include "agent/promote/server_case.h"

/* True if the recorded primary's address answers as another process. */
bool restart_has_happened(const struct server_case *c);
/* An instance that may have more than `leader`, which answers. NULL: there is none. */
const struct copy *restart_obstacle(const struct server_case *c, const struct copy *leader);
/* The instance that may continue without an operator. NULL: there is none. */
const struct copy *restart_leader(const struct server_case *c);
/* `is_whole`: the leader is the restarted primary, and is known to have every acknowledged write.
 * False: wait. */
bool restart_go_on(struct server_case *c, const struct copy *leader, bool is_whole,
		   struct step *out);

#endif

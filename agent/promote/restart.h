/* restart.h - the rules for a primary that has restarted, and that no replica can replace.
 *
 * It goes on with the data that it has loaded, if no other copy can have more. It may have lost
 * writes, as a server without replicas may. The record keeps that gap, so that a copy which has
 * these writes is never overwritten.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_RESTART_H
#define TWINRING_AGENT_PROMOTE_RESTART_H

#include "agent/promote/server_case.h"

/* True if the recorded primary's address answers as another process. */
bool restart_has_happened(const struct server_case *c);
/* The restarted primary does not load any more. NULL: no copy can have more than it has. */
const struct copy *restart_obstacle(const struct server_case *c);
/* True if the restarted primary may go on. */
bool restart_may_go_on(const struct server_case *c);
/* `is_whole`: it is known to have every acknowledged write. False: wait. */
bool restart_go_on(struct server_case *c, bool is_whole, struct step *out);

#endif

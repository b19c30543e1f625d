/* release.h - ends the coordinator's management of a pool, so that Sentinel can take over.
 *
 * The coordinator gives each replica a login that only the current primary knows. After a failover
 * by Sentinel, no replica could follow the new primary. So all instances get one lasting login.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned. After a failure, a second call
 *            continues the work.
 */
#ifndef TWINRING_AGENT_CTL_SENTINEL_RELEASE_H
#define TWINRING_AGENT_CTL_SENTINEL_RELEASE_H

#include "agent/ctl/ctl.h"
#include "common/model/pool/credentials.h"

/* `v` has a ring with replicas. `login` is what the replicas shall use; NULL: the pool's login. */
enum ctl_exit release_pool(struct ctl *c, struct arena *a, const struct pool_view *v,
			   const struct credentials *login);
/* True if the coordinator may still promote a replica of this server, or change its instances. */
bool release_is_pending(struct ctl *c, const struct pool_view *v, const char *server);

#endif

/* replica_watch.h - implements --wait for replicas: waits until they are in sync, and prints what
 * is still missing. An instance is a primary or a replica of one Redis server.
 *
 * Threads:   one; calls block.
 * Ownership: texts are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_REPLICA_WATCH_H
#define TWINRING_AGENT_CTL_SPEC_REPLICA_WATCH_H

#include "agent/ctl/ctl.h"

/* Set *out to what replica_status() says of the server. It is empty if the server has no replicas.
 */
enum ctl_exit replica_watch_read(struct ctl *c, struct arena *a, const char *pool,
				 const char *server, struct shard_status *out);

/* Wait until the instance at `address` is in sync, and the server is protected: its primary could
 * die without losing an acknowledged write. If `address` is NULL, wait for all instances of the
 * server. The wait also succeeds if the server has no primary, and `address` is the best candidate
 * for a promotion.
 *
 * There is no time limit while an instance is syncing. Returns CTL_FAILED after 20 s in which no
 * instance was syncing, or after Ctrl-C. */
enum ctl_exit replica_watch_in_sync(struct ctl *c, const char *pool, const char *server,
				    const char *address);

#endif

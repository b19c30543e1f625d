/* replica_watch.h - what --wait does for replicas: wait for them, and say what it waits for.
 *
 * Threads:   one; calls block.
 * Ownership: texts are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_REPLICA_WATCH_H
#define TWINRING_AGENT_CTL_SPEC_REPLICA_WATCH_H

#include "agent/ctl/ctl.h"

/* The server's member of replica_status(): a new reference, or NULL if it has no replicas. */
enum ctl_exit replica_watch_read(struct ctl *c, const char *pool, const char *server, json_t **out);

/* Wait until the server is protected and its instance `address` is in sync. If `address` is NULL,
 * wait for all its instances. The wait also succeeds if the server has no primary, and `address` is
 * the instance to promote. There is no time limit while an instance is syncing. CTL_FAILED: nothing
 * has been syncing for 20 s, or Ctrl-C was pressed. */
enum ctl_exit replica_watch_in_sync(struct ctl *c, const char *pool, const char *server,
				    const char *address);

#endif

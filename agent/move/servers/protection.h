/* protection.h - checks that each target has a replica in sync. A target is a Redis server to which
 * keys move in a ring change.
 *
 * A job is one run of the coordinator's code that moves keys. If a target has no replica in sync,
 * the job sends it no keys. But proxies still move keys to that target when clients ask for them.
 * In a storage pool these moves are safe, because the old server (the source) keeps a backup copy
 * of each key that has moved. The job deletes these copies only when a replica of each target has
 * all the target's keys.
 *
 * Threads:   the event loop's thread.
 * Ownership: the state is in mover_node.protection. The code that moves keys sets `is_missing`, and
 *            saving.h sets `must_prove`.
 * Errors:    a check that fails is repeated.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_PROTECTION_H
#define TWINRING_AGENT_MOVE_SERVERS_PROTECTION_H

#include "agent/move/servers/job.h"

/* Call this on each tick of the job. While the server is known to have no replica in sync, this
 * function keeps polling the server, and returns false. */
bool mover_protection_turn(struct mover_node *n);
/* Call this on each tick before the sources delete their backup copies. Returns true once every
 * target with `must_prove` set has a replica that holds all of that target's keys. */
bool mover_protection_prove(struct mover_job *m);
/* If the job is waiting because a target has no replica in sync, returns that target's name.
 * Otherwise returns NULL. */
const char *mover_unprotected(const struct mover_job *m);

#endif

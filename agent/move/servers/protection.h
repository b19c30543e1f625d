/* protection.h - does a target have a replica in sync?
 *
 * The job moves no keys to a primary that has no such replica. Proxies still import the keys that
 * clients ask for, but a storage pool's source keeps a copy of each. The job deletes these copies
 * only when a replica of each target has everything.
 *
 * Threads:   the loop's.
 * Ownership: the state is the node's. The pipeline sets `is_missing`, and the chore in saving.h
 *            sets `must_prove`.
 * Errors:    a question that fails is repeated.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_PROTECTION_H
#define TWINRING_AGENT_MOVE_SERVERS_PROTECTION_H

#include "agent/move/servers/job.h"

/* Call it in each turn. False while the server has no replica in sync (protection.is_missing). The
 * server is polled until it has one. */
bool mover_protection_turn(struct mover_node *n);
/* Call it in each turn, before the sources delete the copies that they kept. True: a replica of
 * each target with `must_prove` has all its keys. */
bool mover_protection_prove(struct mover_job *m);
/* The name of a target for whose replica the job waits; NULL: there is none. */
const char *mover_unprotected(const struct mover_job *m);

#endif

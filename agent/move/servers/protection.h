/* protection.h - does a target have a replica in sync?
 *
 * A primary that continues alone gets no keys from the job. Proxies still import the keys that
 * clients ask for, but a storage pool's source keeps a copy of each. The job deletes these copies
 * only when a replica of each target has everything.
 *
 * Threads:   the loop's.
 * Ownership: the state is the node's. The pipeline sets `is_missing`, and saving `must_prove`.
 * Errors:    a question that fails is repeated.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_PROTECTION_H
#define TWINRING_AGENT_MOVE_SERVERS_PROTECTION_H

#include "agent/move/servers/job.h"

/* In each turn. False: protection.is_missing is set, and the server is asked until that ends. */
bool mover_protection_turn(struct mover_node *n);
/* In each turn, before the sources delete the copies that they kept. True: a replica of each target
 * with `must_prove` has all its keys. */
bool mover_protection_prove(struct mover_job *m);
/* The name of a target for whose replica the job waits; NULL: there is none. */
const char *mover_unprotected(const struct mover_job *m);

#endif

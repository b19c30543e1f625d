/* unlisted_replicas.h - warns of Redis replicas that a spec does not list. When the coordinator
 * takes over the replication of a primary, it disconnects the unlisted replicas.
 *
 * Threads:   one. Blocks for REDIS_LOOK_MS at most, for each 200 addresses.
 * Ownership: the pools are borrowed.
 * Errors:    an address that does not answer gets no warning.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_UNLISTED_REPLICAS_H
#define TWINRING_AGENT_CTL_SPEC_UNLISTED_REPLICAS_H

#include "common/model/pool/topology.h"

/* The pool changes from `from` (NULL: it is new) to `to`. A server is checked only if this change
 * puts the coordinator in charge of its replication. */
void unlisted_replicas_warn(const struct pool_spec *from, const struct pool_spec *to);

#endif

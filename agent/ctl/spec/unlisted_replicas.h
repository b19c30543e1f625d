/* unlisted_replicas.h - refuses a spec that omits a Redis replica, before the spec is written. The
 * coordinator makes the same check; common/client/unlisted_replica.h has the reason.
 *
 * Threads:   one. Blocks for REDIS_QUERY_MS at most, for each 200 addresses.
 * Ownership: the pools are borrowed.
 * Errors:    an address that does not answer is left to the coordinator.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_UNLISTED_REPLICAS_H
#define TWINRING_AGENT_CTL_SPEC_UNLISTED_REPLICAS_H

#include "common/base/err.h"
#include "common/model/pool/topology.h"

/* The pool changes from `from` (NULL: it is new) to `to`. A server is checked only if this change
 * puts the coordinator in charge of its replication. Returns false, with the reason in *why_out, if
 * a replica would be cut off. */
bool unlisted_replicas_check(const struct pool_spec *from, const struct pool_spec *to,
			     struct err_at *why_out);

#endif

/* used_servers.h - finds a Redis that is about to join a pool although it holds somebody's keys.
 *
 * A transition takes the keys on a new server for stale copies. A cache deletes them all, and a
 * storage pool those that it has too. So a mistyped address would destroy data.
 *
 * Threads:   one. Blocks for 1.5 s at most.
 * Ownership: the pools are borrowed.
 * Errors:    a server that does not answer counts as empty.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_USED_SERVERS_H
#define TWINRING_AGENT_CTL_SPEC_USED_SERVERS_H

#include "common/model/pool/topology.h"

/* The spec changes from `from` to `to`. Prints a line for each added server that has keys and no
 * label, and returns true if there is one. The coordinator judges labels, and the new addresses of
 * old servers. */
bool used_servers_tell(const struct pool_spec *from, const struct pool_spec *to);

#endif

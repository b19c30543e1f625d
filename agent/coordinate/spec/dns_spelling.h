/* dns_spelling.h - with or without the final dot: how a ring spells the targets of SRV records.
 *
 * An SRV target is a fully qualified name. So it gets a final dot, which stops the resolver from
 * trying the search list of resolv.conf. There are two exceptions. A server that the pool has
 * without the dot stays so, because another spelling would count as another machine. And no new
 * server gets the dot while a registered program is too old for it: such a program fails the TLS
 * handshake with that name.
 *
 * Threads:   the agent's loop.
 * Ownership: everything is borrowed for the call.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_DNS_SPELLING_H
#define TWINRING_AGENT_COORDINATE_SPEC_DNS_SPELLING_H

#include "agent/coordinate/pool/managed_pool.h"
#include "common/model/pool/server_set.h"

/* Give the targets in `found` their final dots. `known`: the servers of the spec until now. False:
 * the registrations have not been read yet, and `found` must not be used. */
bool dns_spelling_apply(struct managed_pool *mp, struct server_set known, struct server_set *found);

#endif

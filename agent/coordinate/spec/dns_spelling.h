/* dns_spelling.h - decides whether a host name from an SRV record gets a final dot in the ring.
 *
 * An SRV target is a fully qualified name. So it gets a final dot, which stops the
 * resolver from trying the search list of resolv.conf. But if a server is already in the pool
 * without the dot, it keeps that spelling. With the dot, it would count as another machine.
 *
 * Threads:   the agent's loop.
 * Ownership: everything is borrowed for the call.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_DNS_SPELLING_H
#define TWINRING_AGENT_COORDINATE_SPEC_DNS_SPELLING_H

#include "agent/coordinate/pool/managed_pool.h"
#include "common/model/pool/server_set.h"

/* Add the final dots to the host names in `found`. `known` has the servers that the spec had until
 * now. */
void dns_spelling_apply(struct managed_pool *mp, struct server_set known, struct server_set *found);

#endif

/* wrong_protocol.h - warns if a memcached pool lists a Redis server, or if a Redis pool lists a
 * memcached server.
 *
 * Threads:   one; calls block for up to a second.
 * Ownership: arguments are borrowed.
 * Errors:    none; a server that does not answer gets no warning.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_WRONG_PROTOCOL_H
#define TWINRING_AGENT_CTL_SPEC_WRONG_PROTOCOL_H

#include "common/model/pool/topology.h"

/* Check the first few servers of a new pool. If a memcached pool seems to have only Redis servers,
 * also print the command that changes the pool's protocol. */
void wrong_protocol_warn_of_pool(const struct pool_spec *pool);

/* Check the first few servers that the array `only` selects. The array has one entry for each
 * server of the pool, and a nonzero entry selects that server. If a server gets a warning, its
 * entry is set to 0. */
void wrong_protocol_warn_of_servers(const struct pool_spec *pool, uint32_t *only);

#endif

/* wrong_protocol.h - warns of Redis servers in a pool of memcached, and of the reverse.
 *
 * Threads:   one; calls block for up to a second.
 * Ownership: arguments are borrowed.
 * Errors:    none; a server that does not answer gets no warning.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_WRONG_PROTOCOL_H
#define TWINRING_AGENT_CTL_SPEC_WRONG_PROTOCOL_H

#include "common/model/pool/topology.h"

/* Ask the first few servers of a new pool, and print the command that fixes a wrong protocol. */
void wrong_protocol_warn_of_pool(const struct pool_spec *pool);

/* Ask the first few servers for which only[i] is not 0. Set only[i] to 0 after a warning. */
void wrong_protocol_warn_of_servers(const struct pool_spec *pool, uint32_t *only);

#endif

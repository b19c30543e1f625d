/* tokens.h - chooses tokens for the new servers of a pool with `distribution: dynomite`. A token is
 * a server's position on the ring.
 *
 * Threads:   any; the function is pure.
 * Ownership: the pool is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_TOKENS_H
#define TWINRING_AGENT_CTL_SPEC_TOKENS_H

#include "common/model/pool/topology.h"

/* Returns the token in the middle of the widest gap between two existing tokens, so that the new
 * server takes keys from only one server. `before` is the number of servers that the same change
 * has added so far: pass 0 for the first new server, 1 for the second, and so on. */
uint32_t token_choose(const struct pool_spec *p, uint32_t before);

#endif

/* tokens.h - choose tokens for the new servers of a pool with `distribution: dynomite`.
 *
 * Threads:   any; the function is pure.
 * Ownership: the pool is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_TOKENS_H
#define TWINRING_AGENT_CTL_SPEC_TOKENS_H

#include "common/model/pool/topology.h"

/* The token in the middle of the widest range, so that the new server takes keys from only one
 * server. `before`: how many other new servers get their tokens in this way first. */
uint32_t token_choose(const struct pool_spec *p, uint32_t before);

#endif

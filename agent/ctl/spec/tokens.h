/* tokens.h - choose tokens for the new servers of a pool with `distribution: dynomite`.
 *
 * Threads:   any; the function is pure.
 * Ownership: the pool is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_TOKENS_H
#define TWINRING_AGENT_CTL_SPEC_TOKENS_H

#include "common/model/pool/topology.h"

/* The middle of the widest range, after `before` other new servers have got their tokens in the
 * same way. The new server takes keys from one server only. */
uint32_t token_choose(const struct pool_spec *p, uint32_t before);

#endif

/* ring_handover.h - find the pairs of servers between which keys move when one ring replaces
 * another.
 *
 * Threads:   any; the function is pure.
 * Ownership: the rings are borrowed for the call.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_RING_RING_HANDOVER_H
#define TWINRING_COMMON_RING_RING_HANDOVER_H

#include "common/ring/ring.h"

/* Called for a pair of servers: some keys belong to server `from` in the first ring, and to server
 * `to` in the second ring. */
typedef void (*ring_handover_fn)(void *ctx, uint32_t from, uint32_t to);

/* Call `fn` at least once for each such pair, even if both indexes refer to the same server.
 *
 * If both rings are ketama rings and hash keys in the same way, the result is exact: no pair is
 * missed, even if very few keys move between its servers. For other rings, the pairs are found by
 * looking up RING_SAMPLES sample keys, so a rare pair may be missed. */
void ring_handover_each(const struct ring *from, const struct ring *to, ring_handover_fn fn,
			void *ctx);
/* True if ring_handover_each() misses no pair of these rings. */
bool ring_handover_is_exact(const struct ring *from, const struct ring *to);

#endif

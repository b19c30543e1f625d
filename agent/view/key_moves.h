/* key_moves.h - which servers of a pool give keys away in a change, by a sample of keys.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the pools are borrowed. The caller frees the result with key_moves_fini().
 * Errors:    a pool without a ring gives an empty result.
 */
#ifndef TWINRING_AGENT_VIEW_KEY_MOVES_H
#define TWINRING_AGENT_VIEW_KEY_MOVES_H

#include <jansson.h>

#include "common/model/pool/topology.h"

/* How many of RING_SAMPLES sample keys change their place. A place is an address and a database:
 * a server that gets another name keeps its keys, one that gets another address does not. A
 * Redis Cluster is one place, whichever seeds it has. */
struct key_moves {
	uint32_t moved;
	uint32_t *left; /* for each server of `from`: the sample keys that leave it */
	uint32_t *had;	/* for each server of `from`: the sample keys that it has */
};

/* False, and *out is empty: no ring can be built. Names in `filled`, a JSON object that may be
 * NULL, are servers whose new address has their keys already. */
bool compare_moves(const struct pool_spec *from, const struct pool_spec *to, const json_t *filled,
		   struct key_moves *out);
void key_moves_fini(struct key_moves *m);

#endif

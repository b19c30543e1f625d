/* key_moves.h - estimates which servers of a pool lose keys to other servers when the pool changes.
 * It hashes sample keys with the old and the new ring.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the pools are borrowed. The caller frees the result with key_moves_fini().
 * Errors:    a pool without a ring gives an empty result.
 */
#ifndef TWINRING_AGENT_VIEW_KEY_MOVES_H
#define TWINRING_AGENT_VIEW_KEY_MOVES_H

#include <jansson.h>

#include "common/model/pool/topology.h"

/* Counts how many of the RING_SAMPLES sample keys change their place, which means their server's
 * address or database. So if a server is only renamed, it keeps the keys that still hash to it. If
 * a server gets another address, its keys count as moved. A whole Redis Cluster counts as one
 * place, whichever seeds it has. */
struct key_moves {
	uint32_t moved;
	uint32_t *left; /* for each server of `from`: the sample keys that leave it */
	uint32_t *had;	/* for each server of `from`: the sample keys that it has */
};

/* Compare the pool `from` with the pool `to`. Returns false, with *out empty, if a ring cannot be
 * built.
 *
 * If a server gets a new address and its keys have already been copied there, the keys do not count
 * as moved. `filled` lists such servers: it is a JSON object keyed by server name, or NULL. */
bool compare_moves(const struct pool_spec *from, const struct pool_spec *to, const json_t *filled,
		   struct key_moves *out);
void key_moves_fini(struct key_moves *m);

#endif

/* memcached_cost.h - what a ring change costs where memcached servers do not have a feature that it
 * needs.
 *
 * A server without cas or meta commands stops all keys from moving. A server that cannot list its
 * keys hands over only those that clients ask for, and is flushed before it gets keys.
 *
 * Threads:   one. Waits up to MEMCACHED_COST_MS for the servers to tell their settings.
 * Ownership: memcached_cost_fini() frees the result.
 * Errors:    a server that does not answer is named in the result.
 */
#ifndef TWINRING_AGENT_VIEW_MEMCACHED_COST_H
#define TWINRING_AGENT_VIEW_MEMCACHED_COST_H

#include <jansson.h>

#include "common/base/scratch.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"

enum { MEMCACHED_COST_MS = 1500, MEMCACHED_COST_SERVERS = 500 };

/* JSON arrays of server names; NULL where there is no such server. */
struct memcached_cost {
	json_t *without_cas; /* they have no cas or no meta commands                         */
	json_t *unlisted;    /* they cannot list their keys, and give keys away              */
	json_t *unswept;     /* those of `unlisted` that stay in the ring, with stale copies */
	json_t *emptied;     /* they cannot list their keys, are in both rings, and get keys */
	json_t *silent;	     /* they are in both rings and get keys, but did not answer      */
};

/* Ask the servers of both rings. `state` says which servers are ejected. For a Redis pool the
 * result is empty. */
void memcached_cost_find(const struct pool_spec *from, const struct pool_spec *to,
			 const struct pool_state *state, struct memcached_cost *out);
/* The cost of aborting the change from `ring` to `next`. An abort needs no flush, because during
 * the change proxies delete the stale copy of each key that clients write. */
void memcached_cost_of_abort(const struct pool_spec *ring, const struct pool_spec *next,
			     const struct pool_state *state, struct memcached_cost *out);
/* Append a sentence for each kind of server, each after a full stop and a space. */
void memcached_cost_text(const struct memcached_cost *cost, struct scratch *out);
void memcached_cost_fini(struct memcached_cost *cost);

#endif

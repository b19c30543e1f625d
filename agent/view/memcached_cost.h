/* memcached_cost.h - works out which keys a ring change loses because memcached servers do not have
 * a feature that the change needs.
 *
 * Two features matter:
 * - cas and the meta commands. If any server is missing either, no key is moved at all.
 * - Listing the keys. If a server cannot list its keys, a key moves away from it only when a client
 *   asks for that key. Such a server also keeps a stale copy of each key that it no longer owns,
 *   because nobody can find those copies to delete them. If a ring change later gave such a key
 *   back to the server, clients would read the stale copy. So the whole server is flushed before it
 *   gets more keys.
 *
 * Threads:   one. Waits up to MEMCACHED_COST_MS for the servers to report their settings.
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

/* Each field is a JSON array of server names, or NULL if there is no such server. */
struct memcached_cost {
	json_t *without_cas; /* servers without cas or without meta commands */
	json_t *unlisted;    /* servers that give keys away, but cannot list their keys */
	/* those of `unlisted` that stay in the ring, and so keep stale copies */
	json_t *unswept;
	/* servers that are in both rings and get more keys, but cannot list their own keys; they
	 * are flushed */
	json_t *emptied;
	json_t *silent; /* servers in both rings that get keys, but did not answer */
};

/* Ask the servers of both rings. `state` says which servers are ejected. For a Redis pool the
 * result is empty. */
void memcached_cost_find(const struct pool_spec *from, const struct pool_spec *to,
			 const struct pool_state *state, struct memcached_cost *out);
/* Work out the cost of aborting the change from `ring` to `next`. During the change, whenever a
 * client writes a key, the proxy deletes that key on its old server. So the old servers have no
 * stale values, and an abort needs no flush. */
void memcached_cost_of_abort(const struct pool_spec *ring, const struct pool_spec *next,
			     const struct pool_state *state, struct memcached_cost *out);
/* Append one sentence for each field that is not empty. Each sentence is preceded by ". ". */
void memcached_cost_text(const struct memcached_cost *cost, struct scratch *out);
void memcached_cost_fini(struct memcached_cost *cost);

#endif

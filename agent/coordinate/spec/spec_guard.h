/* spec_guard.h - would a new spec make clients look for stored keys in another pool, or under
 * another name?
 *
 * A spec can do that by changing `databases`. A change of `hash_tag` can have the same effect: a
 * Redis route may hash the key to choose among several pools, and it uses a pool's hash tag for
 * that.
 *
 * Threads:   the agent's loop.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_SPEC_GUARD_H
#define TWINRING_AGENT_COORDINATE_SPEC_SPEC_GUARD_H

#include "agent/coordinate/pool/managed_pool.h"

enum spec_guard_answer { GUARD_HARMLESS, GUARD_LOSES_KEYS, GUARD_NOT_READ_YET };

struct spec_guard_question {
	const struct managed_pool *pool;
	const struct pool_spec *current, *wanted;
	/* this pool is a storage pool, or becomes one */
	bool store;
	/* tells whether another pool is a storage pool */
	bool (*is_store)(const struct managed_pool *p);
};

/* With GUARD_LOSES_KEYS, *loss_out gets a text such as "pool p, database 2: 100.00 % of the
 * keys". */
enum spec_guard_answer spec_guard_ask(const struct spec_guard_question *q,
				      struct scratch *loss_out);

/* True if the routes in the tree can work with the pool `wanted` (routes_allow_pool()). Otherwise
 * *why_out says why not. The reason is empty if the routes have not been read yet. */
bool spec_guard_routes_allow(const struct managed_pool *mp, const struct pool_spec *wanted,
			     struct err_at *why_out);

/* The node `routes` as a new reference; NULL if it is missing, or cannot be parsed. */
json_t *spec_guard_parse_routes(const struct mirror_node *node);

#endif

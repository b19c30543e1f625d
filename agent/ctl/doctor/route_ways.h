/* route_ways.h - decides whether the routes of a configuration file can send a given stored key to
 * a pool.
 *
 * A "way" is a path through the routes, from a listener to the pool. A prefix route or a hash route
 * chooses one child by the key, and a way is stored as the list of these choices. Routes of other
 * types are assumed to lead to all their children.
 *
 * If a route on the way renames keys, the choices before that route are ignored. These choices
 * depend on the key's original name, but a stored key shows only its new name.
 *
 * Threads:   one.
 * Ownership: `route_ways` points into `route_roots`, which points into the configuration.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_ROUTE_WAYS_H
#define TWINRING_AGENT_CTL_DOCTOR_ROUTE_WAYS_H

#include "common/model/config.h"
#include "common/model/routes/route_spec.h"

/* Ways begin at the routes that listeners use. If the file has no listeners, ways begin at all
 * routes. */
struct route_roots {
	const struct config *config;
	struct route_spec **items;
	uint32_t count;
	bool *is_used; /* for each pool of the file */
};

void route_roots_init(struct route_roots *roots, const struct config *config);
void route_roots_fini(struct route_roots *roots);

/* True if a request can reach the pool: from a listener, through a route, by failover, or by
 * SELECT. If the file has neither listeners nor routes, all its pools count as used. */
bool route_roots_use(const struct route_roots *roots, const struct pool_spec *pool);

struct route_choice {
	const struct route_spec *route; /* NULL marks the end of a way */
	const struct hash_cut *cut;	/* for a HashRoute: which part of the key it hashes */
	uint32_t child;
};

struct route_ways {
	struct route_choice *choices; /* all ways, one after the other */
	uint32_t count; /* entries in `choices`; 0 means that every key can reach the pool */
};

void route_ways_find(const struct route_roots *roots, const struct pool_spec *pool,
		     struct route_ways *out);
bool route_ways_admit(const struct route_ways *ways, struct slice key);
void route_ways_fini(struct route_ways *ways);

#endif

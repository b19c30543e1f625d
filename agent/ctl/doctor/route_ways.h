/* route_ways.h - can the routes of a file lead a stored key to a pool?
 *
 * A "way" is a path from a listener to the pool, stored as the choices that prefix and hash routes
 * make along it. Every other route counts as leading to all its children. So does a prefix or hash
 * route above a route that renames keys, because the stored key does not show the name that decided
 * the choice.
 *
 * Threads:   one.
 * Ownership: the ways borrow from the roots, and the roots from the configuration.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_ROUTE_WAYS_H
#define TWINRING_AGENT_CTL_DOCTOR_ROUTE_WAYS_H

#include "common/model/config.h"
#include "common/model/routes/route_spec.h"

/* The routes of the listeners; without listeners, all routes. */
struct route_roots {
	const struct config *config;
	struct route_spec **items;
	uint32_t count;
};

void route_roots_init(struct route_roots *roots, const struct config *config);
void route_roots_fini(struct route_roots *roots);

struct route_choice {
	const struct route_spec *route; /* NULL: the end of a way */
	const struct hash_cut *cut;	/* of a HashRoute */
	uint32_t child;
};

struct route_ways {
	struct route_choice *choices; /* all ways, one after the other */
	uint32_t count;		      /* 0: every key can reach the pool */
};

void route_ways_find(const struct route_roots *roots, const struct pool_spec *pool,
		     struct route_ways *out);
bool route_ways_admit(const struct route_ways *ways, struct slice key);
void route_ways_fini(struct route_ways *ways);

#endif

/* key_places.h - to which Redis pools does a route send a key, and under which name?
 *
 * The answer is a list of places. A place is a pool, together with the name that the key has there.
 *
 * Each route type has a `spread` (route_types.h), which says how the route chooses among its
 * children. This module simulates that choice, assuming that all servers are up. It leaves out
 * places from which no client reads, such as the shadow pool of a ShadowRoute.
 *
 * Threads:   any; the functions are pure.
 * Ownership: places borrow the pools of the topology, and own their key names.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CHANGE_KEY_PLACES_H
#define TWINRING_AGENT_CHANGE_KEY_PLACES_H

#include "common/base/scratch.h"
#include "common/model/routes/topology_routes.h"
#include "common/proto/codec.h"

struct sample_request {
	const struct topology *topology;
	const char *operation;
	enum op_group group;
	/* a seed for the routes that choose a child at random or by the client's host */
	uint32_t lot;
	uint64_t time_s; /* Unix time, for a MigrateRoute */
};

struct key_place {
	const struct pool_spec *pool;
	char *key;
	bool after_miss; /* a read comes here only after it has missed in the earlier places */
};

struct key_places {
	struct key_place *items;
	uint32_t count;
	bool fails; /* the client gets an error */
};

/* If `route` is NULL, the key reaches no pool. */
void key_places_find(const struct route_spec *route, const struct sample_request *request,
		     struct slice key, struct key_places *out);
/* Returns the place in `all` that has the same pool name and key name as `place`, or NULL. */
const struct key_place *key_places_get(const struct key_places *all, const struct key_place *place);
void key_places_fini(struct key_places *p);

#endif

/* key_places.h - to which Redis pools does a route send a key, and under which name?
 *
 * This follows each type's `spread` (route_types.h) for the case that all servers are up. Copies
 * that no client reads, such as those of a ShadowRoute, are left out.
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
	uint32_t lot;	 /* stands for the client's host, and for random choices */
	uint64_t time_s; /* Unix time, for a MigrateRoute */
};

struct key_place {
	const struct pool_spec *pool;
	char *key;
	bool after_miss; /* a read comes here only if the places before it do not have the key */
};

struct key_places {
	struct key_place *items;
	uint32_t count;
	bool fails; /* the client gets an error */
};

/* If `route` is NULL, the key reaches no pool. */
void key_places_find(const struct route_spec *route, const struct sample_request *request,
		     struct slice key, struct key_places *out);
/* The place in `all` that has the same pool name and key name; NULL: there is none. */
const struct key_place *key_places_get(const struct key_places *all, const struct key_place *place);
void key_places_fini(struct key_places *p);

#endif

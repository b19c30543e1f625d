/* healers.h - creates a worker's healers, assigns racks to them, and runs their timer.
 *
 * Threads:   the worker's own.
 * Ownership: all state is in core.heal.
 * Errors:    routes that cannot be healed are left alone.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEALERS_H
#define TWINRING_PROXY_ROUTES_HEAL_HEALERS_H

#include "proxy/routes/heal/healer.h"

/* A route in the newest view that replicates keys across several Redis pools. */
struct heal_route {
	const void *route;
	const struct route *pools[HEAL_RACKS_MAX];
	uint32_t count;
	/* True if some listener sends its writes to this route, and those writes need a quorum. */
	bool is_quorum_write;
	const struct heal_replicas *replicas; /* set by heal_adopt(); NULL: it is not healed */
};

/* Call it for each new view. Takes ownership of `routes`. `folder` is where healing keeps the files
 * that must survive a crash, or NULL. */
void heal_adopt(struct core *core, struct heal_route *routes, uint32_t count, const char *folder);

/* Returns the mapping from the route's replicas to the healer's racks. Returns NULL if the route is
 * not healed, or belongs to an older view. */
static inline const struct heal_replicas *heal_replicas_of(const struct core *core,
							   const void *route)
{
	for (uint32_t i = 0; i < core->heal.route_count; i++)
		if (core->heal.routes[i].route == route) return core->heal.routes[i].replicas;
	return NULL;
}

/* True while hints are being sent to the servers. */
bool heal_has_hints(const struct core *core);
/* Call it when the worker begins to shut down, and has `timeout_ms` to finish. After half of that
 * time, the worker fails the writes that are still waiting for a silent server. That leaves time to
 * save the hints about those writes. */
void heal_on_drain(struct core *core, uint32_t timeout_ms);
/* Call it at shutdown, before the connections close. Healing sends nothing afterwards. */
void heal_stop(struct core *core);
/* Call it after the last request has been answered. */
void heal_free(struct core *core);

#endif

/* members.h - lists those servers of a pool that are health-checked, and that the coordinator may
 * eject.
 *
 * These are the pool's "members": the servers of its ring and, during a transition, those of the
 * next ring.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the list borrows from both rings; members_fini() frees the rest.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_HEALTH_MEMBERS_H
#define TWINRING_AGENT_HEALTH_MEMBERS_H

#include "common/model/pool/topology.h"

struct pool_member {
	/* the name that votes and ejections use for the server; see lost_entry() in topology.h */
	char *name;
	const struct server_spec *server;
	const struct pool_spec *pool; /* the ring that `server` is from */
};

struct members {
	struct pool_member *items;
	uint32_t count;
};

/* The servers of `ring` in their order, and then those that only `next` has. `next` may be NULL. */
struct members members_of(const struct pool_spec *ring, const struct pool_spec *next);
void members_fini(struct members *all);

#endif

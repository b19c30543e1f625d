/* dual.h - DualRoute: routes the keys of a pool whose ring is changing.
 *
 * It takes the place of the pool's PoolRoute during a transition. Each key has two servers then:
 * its *owner*, whose data counts, and its *source*, from which the data still has to be brought.
 * If both are the same address and database, the key stays, and is served as always. Otherwise the
 * phase decides which of them is asked what, and in which order: dual_mc.c and dual_redis.c have a
 * table each. In those tables, and in tests/model/, A is the owner and B is the source.
 *
 * Threads:   the worker's own; a route never changes once it is built.
 * Ownership: part of a snapshot.
 * Errors:    requests are answered with them.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_DUAL_H
#define TWINRING_PROXY_ROUTES_MOVING_DUAL_H

#include "proxy/core/route.h"

/* `plain`, the PoolRoute of a pool that has a `next`; taken, also on failure. NULL: no memory. */
struct route *route_dual_new(struct route *plain);

/* Where a key that moves stands. */
struct dual_way {
	const struct server_pool *pool; /* as it is; pool->next as it is to become          */
	const struct transition *transition;
	enum phase phase;
	bool fenced; /* this proxy has lost touch: it may act on moving keys no more */
	struct dest *owner, *source;   /* whose data counts; from which the data is brought:
					  common/model/pool/transition.h */
	uint32_t old_place, new_place; /* of its servers in the two rings; only by dual_way_of() */
	bool owner_out;	  /* ejected: not to be asked                                  */
	bool source_out;  /* ejected, or lost for good: not to be asked                */
	bool source_lost; /* lost, or out of a cache and not held: its keys count as deleted */
};

/* The way of any key of `r`, a DualRoute. true: it moves, and is not in STABLE or an unfenced
 * PREPARE. false: it is served by the owner, which is also the source; NULL: there is no server for
 * it. */
bool dual_way_of(const struct route *r, const struct snapshot_view *view, struct slice key,
		 struct dual_way *way_out);

/* The same for `at`, which route_locate() has returned for the key. False: the key does not move.
 */
bool dual_way_at(const struct route *at, struct snapshot_view *view, struct slice key,
		 struct dual_way *way_out);

/* As route_locate(), but for a key that moves it returns the handle of the owner. A server has one
 * handle, also if it is in both rings. The caller must bring the key there before it uses it. */
const struct route *dual_locate_owner(const struct route *entry, struct slice key, uint64_t *rng);

/* Of the pool, on this worker. */
void dual_count(const struct server_pool *pool, const struct core *core, enum pool_metric m);

/* True if the keys that this source still has are given up. */
bool dual_source_is_lost(const struct transition *t, const struct server_pool *pool,
			 const struct server_spec *source);

#endif

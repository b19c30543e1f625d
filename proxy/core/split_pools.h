/* split_pools.h - what the options of a pool say about databases that are split off.
 *
 * A database of a pool with `distribution: single` is first *fenced*: no request may use it. Then
 * the option `databases` *maps* it to a *split pool*, whose `split_from` names the old pool. The
 * old server may still have a copy of the database.
 *
 * Threads:   any; the functions are pure.
 */
#ifndef TWINRING_PROXY_CORE_SPLIT_POOLS_H
#define TWINRING_PROXY_CORE_SPLIT_POOLS_H

#include <string.h>

#include "common/model/pool/topology.h"

static inline bool pool_is_split_from(const struct pool_spec *p, const struct pool_spec *old)
{
	return p->protocol == PROTOCOL_REDIS && p->split_from != NULL &&
	       strcmp(p->split_from, old->name) == 0;
}

static inline bool pool_has_fence(const struct pool_spec *p)
{
	return p->fenced_database != 0 && pool_is_single(p);
}

/* True if no request may use this database of the pool's server: it is fenced or mapped. */
static inline bool pool_closes_database(const struct pool_spec *p, uint64_t number)
{
	return number != 0 && pool_is_single(p) &&
	       (number == p->fenced_database || pool_database(p, number) != NULL);
}

static inline bool pool_closes_databases(const struct pool_spec *p)
{
	return pool_is_single(p) && (p->fenced_database != 0 || p->database_count > 0);
}

/* True if the pool's clients take it for one plain Redis: it is `single`, or has taken over a
 * database of such a pool, and still has one server. */
static inline bool pool_is_like_single(const struct pool_spec *p)
{
	return pool_is_single(p) || (p->split_from != NULL && p->server_count == 1);
}

#endif

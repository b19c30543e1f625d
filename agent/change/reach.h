/* reach.h - do clients still find their stored keys after a change of routes or `databases`?
 *
 * This module follows sample keys from every pool, route and database to the pool that stores them,
 * and to the name that they have there. A "family" of samples has one of the prefixes ("stems") and
 * hash tags that the routes and pools look at. Which server of a pool has a key is up to the ring:
 * see cost.h.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the topologies are borrowed. The caller frees the result with reach_fini().
 * Errors:    none. A route that is invalid leads nowhere.
 */
#ifndef TWINRING_AGENT_CHANGE_REACH_H
#define TWINRING_AGENT_CHANGE_REACH_H

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

/* Keys that the clients of one pool or route would not find any more. */
struct reach_loss {
	char *entry;	/* "route main", "pool p, database 2" */
	char *example;	/* NULL: keys of any name; else only keys like this one */
	double percent; /* of those keys */
	bool is_part;	/* those keys are only an unknown fraction of the storage pools' keys */
	/* for each pool of `from`: the fraction of its samples that is lost, 0..1 */
	double *shares;
};

struct reach {
	struct reach_loss *losses;
	uint32_t count;
};

/* `stores`: for each pool of `from`, whether it is a storage pool. */
void reach_compare(const struct topology *from, const bool *stores, const struct topology *to,
		   struct reach *out);
void reach_fini(struct reach *r);

/* Can this change of a pool's options send keys to another pool, or give them another name? */
bool reach_depends_on(const struct pool_spec *from, const struct pool_spec *to);

/* Append "route main: 33.10 % of the keys". */
void reach_loss_text(const struct reach_loss *loss, struct scratch *out);

#endif

/* reach.h - do clients still find their stored keys after a change of routes or `databases`?
 *
 * This module simulates clients that send requests for sample keys to every pool, route and
 * database. It finds the storage pool that each request reaches, and the name that the key has
 * there. It compares the results before and after the change. It does not check which server of a
 * pool has a key: see cost.h for that.
 *
 * A stem is a key prefix that some route tests or changes. An infix is a marker in a key that
 * decides which part of the key is hashed. It is a pool's hash tag or hash stop (the text at which
 * hashing ends). A family is a group of sample keys with the same stem and infix. Plain keys have
 * neither. A place is a pool, together with the name that a key has there.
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
	/* the pool or route that those clients use, such as "route main" or "pool p, database 2" */
	char *entry;
	/* a lost sample key from the first family that loses keys; NULL if these are plain keys */
	char *example;
	double percent; /* the percentage of that family's samples that is lost */
	/* True if the loss concerns only keys with a certain prefix or infix. Their share of all
	 * stored keys is unknown. */
	bool is_part;
	/* For each pool of the old topology: the fraction of its samples that is lost, 0 to 1. */
	double *shares;
};

struct reach {
	struct reach_loss *losses;
	uint32_t count;
};

/* List in *out the losses that a change from the topology `from` to `to` would cause. `stores` says
 * for each pool of `from` whether it is a storage pool. */
void reach_compare(const struct topology *from, const bool *stores, const struct topology *to,
		   struct reach *out);
void reach_fini(struct reach *r);

/* Can this change of a pool's options send keys to another pool, or give them another name? */
bool reach_depends_on(const struct pool_spec *from, const struct pool_spec *to);

/* Append a description such as "route main: 33.10 % of the keys". */
void reach_loss_text(const struct reach_loss *loss, struct scratch *out);

#endif

/* address_set.h - where a ring keeps its data, in a form that is quick to compare with others.
 *
 * A set has a hash for each instance of each server, made of address and protocol. So a result of
 * false is certain. After true, the caller must still compare the servers and their databases.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: a zeroed set is empty; address_set_fini() frees one.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_ADDRESS_SET_H
#define TWINRING_AGENT_COORDINATE_POOL_ADDRESS_SET_H

#include "common/model/pool/topology.h"

struct address_set {
	uint64_t *hashes; /* sorted */
	uint32_t count;
};

/* Replace what the set has by the addresses of `ring`. */
void address_set_fill(struct address_set *set, const struct pool_spec *ring);
/* True if the set may have an address of `server`, which belongs to `pool`. */
bool address_set_has(const struct address_set *set, const struct pool_spec *pool,
		     const struct server_spec *server);
bool address_sets_overlap(const struct address_set *a, const struct address_set *b);
/* The set is empty afterwards. */
void address_set_fini(struct address_set *set);

#endif

/* address_set.h - the addresses of a ring's servers, in a form that is quick to compare. It helps
 * to find pools that share a server.
 *
 * For each primary and each replica, a set stores only a hash of the address and the protocol. So a
 * match may be false, and the caller must still compare the servers and their databases. A result
 * of "no match" is certain.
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

/* Replace the content of the set with the addresses of `ring`. */
void address_set_fill(struct address_set *set, const struct pool_spec *ring);
/* True if the set may have an address of `server`, which belongs to `pool`. */
bool address_set_has(const struct address_set *set, const struct pool_spec *pool,
		     const struct server_spec *server);
bool address_sets_overlap(const struct address_set *a, const struct address_set *b);
/* The set is empty afterwards. */
void address_set_fini(struct address_set *set);

#endif

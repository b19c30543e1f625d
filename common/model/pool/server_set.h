/* server_set.h - a list of servers that belongs to no pool, such as the servers that DNS names.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: a zeroed set is empty. It owns its servers until server_set_fini().
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_SERVER_SET_H
#define TWINRING_COMMON_MODEL_POOL_SERVER_SET_H

#include "common/model/pool/topology.h"

struct server_set {
	struct server_spec *items;
	uint32_t count;
};

/* Append a server of weight 1. Its name is derived from its address, as for any unnamed server. */
void server_set_add(struct server_set *set, const char *host, uint16_t port);
/* Append a dot to the host of a server from server_set_add(), so that lookups skip the search list
 * of resolv.conf. The host must be fully qualified, as the target of an SRV record is. A ring
 * places an unnamed server by hashing its address, so the added dot would move keys to other
 * servers. To prevent that, this function gives the server an explicit name: the one that a ring of
 * this `kind` derives from the host without the dot. */
void server_set_add_final_dot(struct server_set *set, uint32_t index, enum ring_kind kind);
/* Sort by name, with cache-9 before cache-10, and drop duplicates. A new server of a numbered
 * series thus comes last, and the other servers keep their indexes. That matters for distributions
 * that assign keys by a server's index. */
void server_set_sort(struct server_set *set);

/* The servers of a pool. The result borrows them: do not call server_set_fini() on it. */
struct server_set server_set_of(const struct pool_spec *pool);
/* The caller frees the result with server_set_fini(). */
struct server_set server_set_copy(struct server_set set);
/* Replace the servers of the pool with copies of these. */
void server_set_give(struct server_set set, struct pool_spec *pool);

/* True if both have the same names and addresses, in the same order. */
bool server_set_equal(struct server_set a, struct server_set b);
/* How many servers of `set` have a name that is not in `other`. */
uint32_t server_set_count_missing(struct server_set set, struct server_set other);

void server_set_fini(struct server_set *set);

#endif

/* dns_pools.h - the pools that take their servers from DNS, as a proxy's configuration file defines
 * them.
 *
 * In the topology that is read from the file, these pools have no servers yet.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: a zeroed list is empty. It owns its items until dns_pools_fini().
 * Errors:    every problem is reported at its place in the file.
 */
#ifndef TWINRING_COMMON_MODEL_DNS_POOLS_H
#define TWINRING_COMMON_MODEL_DNS_POOLS_H

#include "common/model/pool/dns_source.h"

struct dns_pool {
	uint32_t index; /* of the pool in the topology of the file */
	struct dns_source source;
	uint32_t max_shrink_percent;
};

struct dns_pools {
	struct dns_pool *items;
	uint32_t count;
};

/* The options that only a pool with `dns` may have. Pass this table to topology_read_pools(). */
extern const struct settings dns_pool_settings;

/* Collect the pools that have the option `dns`. `map` is the section `pools`, from which `t` was
 * read. */
void dns_pools_read(struct dns_pools *out, const struct topology *t, const struct node *map,
		    struct report *r);
/* Add the pools' DNS options to `map`, which is the member `pools` of topology_to_json(t). */
void dns_pools_add_json(const struct dns_pools *pools, const struct topology *t, json_t *map);
void dns_pools_fini(struct dns_pools *pools);

#endif

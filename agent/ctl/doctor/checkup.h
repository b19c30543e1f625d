/* checkup.h - the pools of a proxy's configuration file, each with the samples of its servers.
 *
 * Threads:   one; checkup_take() blocks.
 * Ownership: the configuration is borrowed. checkup_fini() frees all else.
 * Errors:    go into each sample, or into the pool's `why`.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_CHECKUP_H
#define TWINRING_AGENT_CTL_DOCTOR_CHECKUP_H

#include "agent/ctl/doctor/route_ways.h"
#include "agent/ctl/doctor/sample.h"
#include "common/model/config.h"

struct checkup_options {
	uint32_t sample_keys; /* how many keys to list at each server */
	uint32_t timeout_ms;
	/* the Redis or memcached port of Dynomite's other nodes; 0: the same as on the file's own
	 * node */
	uint16_t store_port;
};

struct checked_pool {
	const struct pool_spec *spec;
	const char *why;   /* static; why DNS has named no servers, or NULL */
	struct ring *ring; /* NULL: it cannot be built */
	struct route_ways ways;
	/* Both are indexed like the servers. Pools that share a server share its sample. */
	const struct server_sample **samples;
	/* for each server, its "place": the first server of the pool with the same process and
	 * database */
	uint32_t *places;
};

struct checkup {
	const struct config *config;
	struct topology *primaries; /* the pools with each server's primary as its address */
	struct route_roots routes;
	struct checked_pool *pools;
	uint32_t pool_count;
	struct server_sample *samples;
	uint32_t sample_count;
};

/* Ask all servers. Pools with `dns` get their servers in `config`. */
void checkup_take(struct config *config, const struct checkup_options *options,
		  struct checkup *out);
void checkup_fini(struct checkup *c);

#endif

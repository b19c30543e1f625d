/* checkup.h - collects the data for `twinringctl doctor`: the pools of a proxy's configuration
 * file, and a sample from each of their servers.
 *
 * A sample has a server's version, settings and some of its key names. In Dynomite, a node is a
 * proxy together with the Redis or memcached behind it. A Dynomite file configures one node, the
 * "own" node, and lists the other nodes.
 *
 * Threads:   one; checkup_take() blocks.
 * Ownership: the configuration is borrowed. checkup_fini() frees all else.
 * Errors:    stored in the field `why` of the sample or pool.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_CHECKUP_H
#define TWINRING_AGENT_CTL_DOCTOR_CHECKUP_H

#include "agent/ctl/doctor/route_ways.h"
#include "agent/ctl/doctor/sample.h"
#include "common/model/config.h"

struct checkup_options {
	uint32_t sample_keys; /* how many keys to list at each server */
	uint32_t timeout_ms;
	/* The Redis or memcached port on Dynomite's other nodes; 0 means the same port as on the
	 * own node. */
	uint16_t store_port;
};

struct checked_pool {
	const struct pool_spec *spec;
	const char *why;   /* why the DNS lookup of the servers failed (static), or NULL */
	struct ring *ring; /* NULL if the ring cannot be built */
	struct route_ways ways;
	/* The sample of each server, in the order of the pool's servers. Pools that share a server
	 * share its sample. */
	const struct server_sample **samples;
	/* The "place" of each server. That is normally the server's own index. If several servers
	 * of the pool are really the same process and database, they all get the index of the first
	 * of them. */
	uint32_t *places;
};

struct checkup {
	const struct config *config;
	/* A copy of the pools, with each server's address replaced by that of its primary. */
	struct topology *primaries;
	struct route_roots routes;
	struct checked_pool *pools; /* only those that a request can reach */
	uint32_t pool_count;
	struct server_sample *samples;
	uint32_t sample_count;
};

/* Take a sample from every server. For pools with `dns`, the servers are looked up first, and
 * stored in `config`. */
void checkup_take(struct config *config, const struct checkup_options *options,
		  struct checkup *out);
void checkup_fini(struct checkup *c);

#endif

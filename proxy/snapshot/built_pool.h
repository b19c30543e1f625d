/* built_pool.h - one pool, ready to route: its rings, its servers and the route to them.
 *
 * A snapshot is one version of the whole configuration, as the workers use it. Successive snapshots
 * share one struct built_pool for as long as the pool's inputs stay the same. So a new snapshot has
 * to build only the pools that have changed.
 *
 * A destination is a server or replica to which workers send requests. Each has a number, which
 * indexes a worker's array of destinations.
 *
 * Threads:   only the main thread builds, references and frees a pool. Workers read `rings`.
 * Ownership: counted references, one for each snapshot that has the pool.
 * Errors:    enum err, with place and reason in *where_out.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_BUILT_POOL_H
#define TWINRING_PROXY_SNAPSHOT_BUILT_POOL_H

#include "proxy/snapshot/snapshot_input.h"

struct cluster_plan;
struct shared_ring;

struct built_pool {
	struct server_pool rings[2]; /* the current ring; in a transition also the next one */
	uint32_t ring_count;
	uint32_t dest_base, dest_count; /* the range of destination numbers that the rings use */
	enum err fence;			/* why the pool is not served; ERR_NONE: it is served */

	/* The rest is private to built_pool.c. */
	uint32_t refs;
	struct pool_spec spec; /* shared with the topology */
	char *cluster;
	struct shared_ring *shared[2];
	struct cluster_plan *plan; /* the nodes and slots of a Redis Cluster, or NULL */
	struct identities *identities;
	bool is_stale, waits, has_names;
	uint64_t label_changes; /* snapshot_input.label_changes when `fence` was computed */
	uint64_t checked_us;	/* the servers' addresses were still current at this time */
};

/* What built_pool_new() needs to know about the snapshot that the new pool will be part of. */
struct pool_site {
	const char *cluster; /* the fleet's id (the topology's lineage), or "" */
	uint64_t serial;     /* the snapshot's serial number */
	/* The pool's first destination number. The pool takes built_pool_dest_count() consecutive
	 * numbers. */
	uint32_t dest_base;
	/* The pool's previous version, whose unchanged rings are reused; or NULL. */
	const struct built_pool *before;
};

const struct codec *codec_of(enum protocol p);

/* Returns how many destinations the pool needs. That includes the next ring of a transition, and
 * the replicas that serve reads. */
uint32_t built_pool_dest_count(const struct pool_spec *spec, const struct snapshot_input *in);
/* Builds a pool, which shares `spec` instead of copying it. The caller owns the pool's one
 * reference. If the pool fails over to another pool, the caller must set rings[0].failover to the
 * route of that other pool. */
enum err built_pool_new(const struct pool_spec *spec, const struct snapshot_input *in,
			const struct pool_site *site, struct built_pool **pool_out,
			struct err_at *where_out);
/* True if built_pool_new() would build the same pool now, so that `b` can be reused. */
bool built_pool_is_current(struct built_pool *b, const struct pool_spec *spec,
			   const struct snapshot_input *in);
struct built_pool *built_pool_ref(struct built_pool *b);
/* Does nothing for NULL. */
void built_pool_unref(struct built_pool *b);

#endif

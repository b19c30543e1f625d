/* built_pool.h - one pool, ready to route: its rings, its servers and the route to them.
 *
 * Snapshots share a built pool for as long as its inputs stay the same. So a new snapshot has to
 * build only the pools that have changed.
 *
 * Threads:   built, counted and freed on the main thread. Workers read `rings`.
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
	uint32_t dest_base, dest_count; /* the destination numbers of both rings */
	enum err fence;			/* why the pool is not served; ERR_NONE: it is served */

	/* The rest is private to built_pool.c. */
	uint32_t refs;
	struct pool_spec spec; /* shared with the topology */
	char *cluster;
	struct shared_ring *shared[2];
	struct cluster_plan *plan; /* of a Redis Cluster; or NULL */
	struct identities *identities;
	bool is_stale, waits, has_names;
	uint64_t label_changes; /* snapshot_input.label_changes when `fence` was found */
	uint64_t checked_us;	/* no server's address is known to have changed since then */
};

/* The place of a new pool in its snapshot. */
struct pool_site {
	const char *cluster;		 /* the topology's lineage, or "" */
	uint64_t serial;		 /* of the snapshot */
	uint32_t dest_base;		 /* built_pool_dest_count() numbers are free from here */
	const struct built_pool *before; /* its unchanged rings are reused; or NULL */
};

const struct codec *codec_of(enum protocol p);

/* How many destinations the pool needs, with its next ring and the replicas that are read. */
uint32_t built_pool_dest_count(const struct pool_spec *spec, const struct snapshot_input *in);
/* The new pool shares `spec`, and has one reference, which the caller owns. The caller must set
 * rings[0].failover. */
enum err built_pool_new(const struct pool_spec *spec, const struct snapshot_input *in,
			const struct pool_site *site, struct built_pool **pool_out,
			struct err_at *where_out);
/* Would built_pool_new() make the same pool now? */
bool built_pool_is_current(struct built_pool *b, const struct pool_spec *spec,
			   const struct snapshot_input *in);
struct built_pool *built_pool_ref(struct built_pool *b);
/* Does nothing for NULL. */
void built_pool_unref(struct built_pool *b);

#endif

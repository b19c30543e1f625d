/* snapshot.h - a topology made ready to route: rings built, names resolved, counters found.
 *
 * The main thread builds a snapshot and posts it to every worker. Each worker takes it over
 * between two turns of its loop, and drops the one before when the last request that was routed by
 * it is answered. When all workers have dropped it, no such request is in flight anywhere, and the
 * main thread frees it.
 *
 * Threads:   built and freed on the main thread. It never changes in between, so all threads read
 *            it without locks; only its reference count changes.
 * Ownership: counted references.
 * Errors:    enum err, with place and reason in *where_out.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_SNAPSHOT_H
#define TWINRING_PROXY_SNAPSHOT_SNAPSHOT_H

#include "proxy/snapshot/built_pool.h"
#include "proxy/snapshot/split_entries.h"

/* What a Redis listener poses as. */
struct listener_role {
	bool is_read_only;
	/* With `is_read_only`: the port of a listener that takes its pool's writes; 0: none. */
	uint16_t master_port;
};

struct snapshot {
	struct snapshot_life life;
	uint64_t serial;	/* counts up with every snapshot of this process             */
	uint64_t routes_digest; /* for caches: of the routes of all listeners for Redis */
	struct topology *topology;
	struct proxy_spec limits; /* its numbers; its strings are not here           */
	struct dialect dialect;
	struct built_pool **built; /* one for each pool of the topology */
	/* [pool_count]: the topology's, then those that pools become */
	const struct server_pool **pools;
	uint32_t pool_count;
	uint32_t dest_count; /* all numbers of destinations are lower; some may be unused */
	bool fenced;	     /* some pool is not served at all: the topology is out of date */
	bool has_restore;    /* some pool has `restoring` */
	const struct route **entries; /* where listener number i leads; NULL: nowhere */
	struct route **trees;	      /* entries[i], when that is no pool's own route; or NULL   */
	json_t *about;		      /* for mcrouter's operators: route_admin_new(); or NULL */
	const struct route **named_pools; /* of each listener with `pool`, also if it refuses all */
	char **no_pool; /* why entries[i] is NULL, or what it lacks; NULL: all is well */
	struct listener_role *roles; /* of each listener */
	uint32_t entry_count;	     /* from LISTENERS_MAX on, they are those of split_entries.h */
	/* Where the side routes of the dialect enter, and their trees; NULL: nowhere. */
	const struct route *side_entries[SIDE_ROUTE_MAX];
	struct route *side_trees[SIDE_ROUTE_MAX];
	bool needs_labels; /* some pool refuses servers that have no label */
};

/* `s` may be NULL. */
static inline struct entry_list snapshot_entries(const struct snapshot *s)
{
	return s ? (struct entry_list){ s->entries, s->entry_count } : (struct entry_list){ 0 };
}

/* Takes `t`, also on failure. One reference, the caller's. */
enum err snapshot_build(struct topology *t, const struct snapshot_input *in,
			struct snapshot **snapshot_out, struct err_at *where_out);
void snapshot_ref(struct snapshot *s);
void snapshot_unref(struct snapshot *s);
void snapshot_free(struct snapshot *s);

/* Says which server has answered as a node of a Redis Cluster; NULL: none has. A new reference. */
json_t *snapshot_cluster_warning(const struct snapshot *s);
/* Where requests of pool `name` enter, or NULL. */
const struct route *snapshot_pool_route(const struct snapshot *s, const char *name);

/* route_tree_trace() of the route `name`, on the main thread. `own_routes`: as in snapshot_input.
 * NULL: *where_out says why. */
json_t *snapshot_trace(struct snapshot *s, const json_t *own_routes, const char *name,
		       const char *command, struct slice key, struct err_at *where_out);

#endif

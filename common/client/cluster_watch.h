/* cluster_watch.h - find the nodes and slots of a Redis Cluster, and keep them up to date.
 *
 * The map says which nodes exist and which node owns each slot. A seed is an address from the
 * pool's configuration, through which the watch finds the nodes. A move is the migration of a slot
 * to another node. Signs are values that are cheap to query and reveal a change of the map
 * (cluster_signs.h).
 *
 * The watch has one connection to each node. While no node answers, it also connects to each seed.
 * Every second it polls the signs of one primary, in round-robin order. It also polls each primary
 * that takes part in a move. While a primary is failing, the watch polls every CLUSTER_HURRY_MS. It
 * reads the whole map once a minute, and also after any of these events: a change of the signs, a
 * call of cluster_watch_recheck(), or a lost connection.
 *
 * The map that a node reports normally replaces the watch's map. There are three exceptions:
 * - The watch rejects the map if the node has an older cluster_current_epoch, cannot reach most
 *   primaries, or knows only part of a change. But after 3 s without an accepted answer, the watch
 *   accepts such a map anyway.
 * - The node may list a slot as unassigned, although the watch knows the slot's owner. If that
 *   owner is not the reporting node, the slot keeps its owner.
 * - A map from a different Cluster is accepted only if most seeds now belong to that Cluster. If
 *   some node of the old Cluster does not answer at all, that Cluster may just be stalled. The
 *   watch then also waits until 10 s have passed since the last accepted answer.
 *
 * Threads:   the loop's. `on_change` is called from a timer; it must not free the watch.
 * Ownership: all settings are copied. A struct cluster_facts is valid until the loop runs again.
 * Errors:    while no node answers, the map stays, and `trouble` has the reason.
 */
#ifndef TWINRING_COMMON_CLIENT_CLUSTER_WATCH_H
#define TWINRING_COMMON_CLIENT_CLUSTER_WATCH_H

#include "common/client/cluster_map.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

enum { CLUSTER_HURRY_MS = 100, CLUSTER_TROUBLE_BYTES = 400 };

struct cluster_facts {
	bool is_settled;	 /* there is a map, or every seed has failed once */
	struct cluster_map *map; /* includes the moves of all nodes; NULL: there is no map yet */
	bool is_down;		 /* the node that reported the map says cluster_state:fail */
	uint64_t epoch;		 /* its cluster_current_epoch */
	/* Why the map is missing or stale; "" if the map is fine. */
	char trouble[CLUSTER_TROUBLE_BYTES];
};

struct cluster_watch;

/* `on_change` is called after answers and failures, at most every CLUSTER_HURRY_MS. The facts may
 * be the same as before. */
struct cluster_watch *cluster_watch_new(struct io_loop *loop, const struct pool_spec *pool,
					void (*on_change)(void *ctx), void *ctx);
/* Apply changes to the pool's seeds, its credentials, or its option `reads`. Returns false if the
 * new seeds may belong to a different Cluster. The caller must then create a new watch. */
bool cluster_watch_update(struct cluster_watch *w, const struct pool_spec *pool);
/* Add a fallback address, which the watch asks when all seeds have failed. The address is used only
 * until the watch has a map. */
void cluster_watch_add_spare(struct cluster_watch *w, const char *host, uint16_t port);
/* True if one of the seeds is the address of a node in the map. */
bool cluster_watch_has_seed_node(const struct cluster_watch *w);
/* Make the watch read the map again soon. Call this function when the node `node_id` has redirected
 * a request, or has failed. `node_id` need not be in the map. */
void cluster_watch_recheck(struct cluster_watch *w, const char *node_id);
const struct cluster_facts *cluster_watch_facts(const struct cluster_watch *w);
/* Is the watch's connection to this node up? */
bool cluster_watch_reaches(const struct cluster_watch *w, const char *node_id);
/* Sets *w to NULL; does nothing for NULL. */
void cluster_watch_free(struct cluster_watch **w);

#endif

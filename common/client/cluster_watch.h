/* cluster_watch.h - find the nodes and slots of a Redis Cluster, and keep them up to date.
 *
 * The watch has one connection to each node, and to each seed while no node answers. Every second
 * it checks for signs of a change (cluster_signs.h). It asks one primary, a different one each
 * time, and all primaries with moving slots. While a primary is failing it asks every
 * CLUSTER_HURRY_MS. It asks for the whole map after such a sign, after cluster_watch_recheck() or a
 * lost connection, and once a minute.
 *
 * A node's answer normally replaces the map. It is rejected if the node has an older epoch, reaches
 * no majority, or has heard only a part of a change. If all answers are rejected for 3 s, the next
 * one is accepted anyway. A slot keeps its owner if another node reports it as unassigned. The
 * watch switches to another Cluster only if most seeds lead there, and the old nodes are gone or
 * have been silent for 10 s.
 *
 * Threads:   the loop's. `on_change` is called from a timer; it must not free the watch.
 * Ownership: all settings are copied. The facts are valid until the loop runs again.
 * Errors:    while no node answers, the map stays, and `trouble` has the reason.
 */
#ifndef TWINRING_COMMON_CLIENT_CLUSTER_WATCH_H
#define TWINRING_COMMON_CLIENT_CLUSTER_WATCH_H

#include "common/client/cluster_map.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

enum { CLUSTER_HURRY_MS = 100, CLUSTER_TROUBLE_BYTES = 400 };

struct cluster_facts {
	bool is_settled; /* there is a map, or every seed has failed once */
	struct cluster_map
	    *map;	/* with the moves of all nodes; NULL: no node has reported one yet */
	bool is_down;	/* the node that reported the map says cluster_state:fail */
	uint64_t epoch; /* its cluster_current_epoch */
	char trouble[CLUSTER_TROUBLE_BYTES]; /* why the map is missing or stale; "": it is not */
};

struct cluster_watch;

/* `on_change` is called after answers and failures, at most every CLUSTER_HURRY_MS. The facts may
 * be the same as before. */
struct cluster_watch *cluster_watch_new(struct io_loop *loop, const struct pool_spec *pool,
					void (*on_change)(void *ctx), void *ctx);
/* Apply changed seeds, credentials or `reads`. False: no new seed is known to belong to the same
 * Cluster, so the pool needs a new watch. */
bool cluster_watch_update(struct cluster_watch *w, const struct pool_spec *pool);
/* Add a node to ask if all seeds fail. It is used only until the first answer. */
void cluster_watch_add_spare(struct cluster_watch *w, const char *host, uint16_t port);
/* Is one of the seeds the address of a node in the map? */
bool cluster_watch_has_seed_node(const struct cluster_watch *w);
/* Call it when this node has redirected a request, or has failed. `node_id` need not be in the
 * map. */
void cluster_watch_recheck(struct cluster_watch *w, const char *node_id);
const struct cluster_facts *cluster_watch_facts(const struct cluster_watch *w);
/* Is the watch's connection to this node up? */
bool cluster_watch_reaches(const struct cluster_watch *w, const char *node_id);
/* Sets *w to NULL; does nothing for NULL. */
void cluster_watch_free(struct cluster_watch **w);

#endif

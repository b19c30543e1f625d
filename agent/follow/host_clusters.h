/* host_clusters.h - collects what this host's proxies know of Redis Clusters, for the node
 * agents/ID.
 *
 * Slots move between shards all the time during a rebalance, and every host sees that. So a change
 * of slots alone is written to the tree only every few seconds. Any other change is written at
 * once.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct, and end with host_clusters_fini().
 * Errors:    none. Reports that would make the node too large lose their lists of shards.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_CLUSTERS_H
#define TWINRING_AGENT_FOLLOW_HOST_CLUSTERS_H

#include <jansson.h>
#include <stdint.h>

struct host_clusters {
	json_t *heard;	  /* {PROXY: {"at_us", "pools"}} of the proxies that have a Cluster */
	json_t *told;	  /* {POOL: REPORT}: cluster_report.h */
	uint64_t told_us; /* when `told` last changed */
};

/* Process a proxy's event "health". */
void host_clusters_note(struct host_clusters *h, const char *proxy, const json_t *event,
			uint64_t now_us);
/* Give `registration` the member "clusters", if there are any. It forgets proxies that have gone
 * silent. */
void host_clusters_report(struct host_clusters *h, uint64_t now_us, json_t *registration);
void host_clusters_fini(struct host_clusters *h);

#endif

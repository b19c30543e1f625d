/* host_clusters.h - collects what this host's proxies know of Redis Clusters. The result goes into
 * the agent's registration, its node agents/ID in the tree.
 *
 * During a rebalance, slots move between shards all the time, and every host would write each move
 * to the tree. So if only slots have changed, the agent updates its registration at most every few
 * seconds. Any other change is written at once.
 *
 * Threads:   the agent's loop.
 * Ownership: begin with a zeroed struct, and end with host_clusters_fini().
 * Errors:    none. If a report would make the node too large, the report's list of shards is left
 *            out.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_CLUSTERS_H
#define TWINRING_AGENT_FOLLOW_HOST_CLUSTERS_H

#include <jansson.h>
#include <stdint.h>

struct host_clusters {
	/* the last report of each proxy that uses a Cluster: {PROXY: {"at_us", "pools"}} */
	json_t *heard;
	json_t *told;	  /* what the registration says now: {POOL: REPORT}, see cluster_report.h */
	uint64_t told_us; /* when `told` last changed */
};

/* Process the "health" event that a proxy has sent to the agent. */
void host_clusters_record(struct host_clusters *h, const char *proxy, const json_t *event,
			  uint64_t now_us);
/* Add the member "clusters" to `registration`, if any proxy reports a Cluster. Also forgets the
 * reports of proxies that have gone silent. */
void host_clusters_report(struct host_clusters *h, uint64_t now_us, json_t *registration);
void host_clusters_fini(struct host_clusters *h);

#endif

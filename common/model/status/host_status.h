/* host_status.h - a host with its proxies, as its agent has registered it in the tree.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a host points into the arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_HOST_STATUS_H
#define TWINRING_COMMON_MODEL_STATUS_HOST_STATUS_H

#include "common/model/document/schema.h"

struct registered_proxy {
	const char *name, *release, *state, *error;
	struct maybe_integer pid;
	struct maybe_integer version, lag; /* of its topology; how far that is behind the tree */
	struct texts listens;		   /* the pools to which its listeners lead directly */
	struct texts routed;		   /* the pools that its listeners' routes reach */
};

struct dead_proxy {
	const char *name;
	int64_t since_ms;
	const char *lock; /* the file that a killed proxy has left; empty: it was stopped */
	json_t *document;
};

/* What a host reports of its pools. All but `restarts` are objects with a member for each pool. */
struct host_reports {
	json_t *faults; /* fault_report.h */
	json_t *dns_warnings, *keys_by_chance, *concatenating_scripts;
	json_t *restarts;     /* restarts.h */
	json_t *slow_servers; /* slow_server.h */
	json_t *clusters;     /* cluster_report.h */
	struct {
		struct dead_proxy *items;
		size_t count;
	} dead_proxies;
};

struct host_status {
	const char *agent;
	bool live;
	bool stopped;		    /* it is not live, and was stopped cleanly */
	int64_t deregistered_at_ms; /* when the coordinator will deregister a silent host; or 0 */
	const char *host, *rack, *version, *lineage, *problem;
	struct maybe_integer epoch;
	json_t *nanny;	 /* a text if the agent may become a nanny */
	json_t *exports; /* {POOL or "*": ...}: rings that the agent writes to files */
	struct {
		struct registered_proxy *items;
		size_t count;
	} proxies;
	struct host_reports reports; /* empty unless the host is live */
};

struct host_statuses {
	struct host_status *items;
	size_t count;
};

extern const struct schema host_status_schema;

/* `registration` is the node agents/ID, or NULL. */
struct host_status host_status_read(struct arena *a, const json_t *registration);

/* True if clients of the host can reach the pool through one of its proxies. */
bool host_may_use(const struct host_status *host, const char *pool);
/* How many live hosts may use the pool. */
uint32_t hosts_count_users(struct host_statuses hosts, const char *pool);
/* True if the agent exports the pool's ring to a file. Some clients then shard keys themselves, and
 * bypass the proxy and its gutter. */
bool host_exports(const struct host_status *host, const char *pool);
/* The report with the best map among all hosts' reports on a Redis Cluster, and a list of the hosts
 * that have trouble. Returns NULL if no host has reported. */
json_t *hosts_cluster_report(struct arena *a, struct host_statuses hosts, const char *pool);

#endif

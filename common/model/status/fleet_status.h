/* fleet_status.h - a whole status: the pools, and the hosts or proxies that serve them. Its schema
 * is the document of `status --json`.
 *
 * Threads:   one.
 * Ownership: all parts are in the status's arena. A zeroed status is empty.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_FLEET_STATUS_H
#define TWINRING_COMMON_MODEL_STATUS_FLEET_STATUS_H

#include "common/model/status/host_status.h"
#include "common/model/status/pool_status.h"

struct nanny_status {
	const char *agent;
	const char *abstains; /* why it does not vote */
};

struct nanny_statuses {
	struct nanny_status *items;
	size_t count;
};

struct fleet_verdict {
	enum verdict_word word;
	int rank;	    /* of the worst pool */
	const char *text;   /* what comes first of all */
	struct texts hosts; /* what needs an operator at hosts and proxies, and then warnings */
	const char *sum;    /* "2 pools, 3 proxies on 3 hosts, all up to date" */
	struct health_summary health;
	struct {
		const struct pool_status **items;
		size_t count;
	} pools; /* the worst one first */
};

struct fleet_status {
	struct arena arena;
	struct {
		struct pool_status *items;
		size_t count;
	} pools;

	bool is_from_tree;
	int64_t version; /* of the topology that proxies should have */
	const char *coordinator;
	struct nanny_statuses nannies;
	struct host_statuses hosts;
	/* A host runs an older release, as in "agent web1 runs 0.7.0". */
	const char *older_host;

	bool is_from_proxies;
	bool is_own; /* the status of one proxy, made by that proxy */
	int64_t local_proxies;
	struct texts proxy_problems;
	const char *store_problem; /* why the agent's page cannot show the tree */

	struct fleet_verdict verdict; /* fleet_verdict.h */
};

extern const struct schema nanny_status_schema, fleet_status_schema;

void fleet_status_fini(struct fleet_status *f);

/* The verdicts for the web page, as a new reference: {"word", "color", "text", "rank", "hosts",
 * "sum", "pools": [{"pool", "word", "color", "lines", "rank", "moved_percent"}]}. */
json_t *fleet_status_words(const struct fleet_status *f);

#endif

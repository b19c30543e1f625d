/* proxy_status.h - fills a status from what proxies know, without the tree. A proxy does this for
 * its own web page, and `twinringctl` and the agent for all proxies of their host.
 *
 * Threads:   one.
 * Ownership: the status copies or holds all that it needs.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_PROXY_STATUS_H
#define TWINRING_COMMON_MODEL_STATUS_PROXY_STATUS_H

#include "common/model/status/fleet_status.h"

/* A proxy's answer to the control method `faults`. The documents have a member for each pool. */
struct proxy_report {
	json_t *faults;	      /* fault_report.h */
	json_t *dns_warnings; /* texts */
	json_t *slow_servers; /* slow_server.h */
	json_t *clusters;     /* cluster_report.h */
	json_t *replicated;   /* shard_status.h */
	json_t *origins;      /* origin.h; NULL: its agent has sent none */
	bool is_dynomite;
	struct texts problems; /* of the process itself */
};

struct proxy_reports {
	struct proxy_report *items;
	size_t count;
};

extern const struct schema proxy_report_schema;

struct proxy_sources {
	const struct topology *topology; /* of one proxy */
	const struct proxy_report *own;	 /* the report of that proxy */
	struct proxy_reports all;	 /* including that one; the worst news counts */
	const json_t *traffic;		 /* of all of them (ctlmsg.h) */
};

/* Adds `pool`, which belongs to from->topology, and returns its entry. */
struct pool_status *proxy_status_add_pool(struct fleet_status *f, const struct proxy_sources *from,
					  const struct pool_spec *pool);

#endif

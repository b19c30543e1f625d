/* replica_report.h - what the coordinator reports to operators about servers with replicas
 * (pools/P/copies).
 *
 * 	{"time": MS, "servers": {"s0": {"primary": "10.0.1.1:6379", "term": 3, "protected": true,
 * 	 "why": null, "needs_operator": false, "copies": [{"address": "10.0.1.1:6379", "rack": "a",
 * 	 "role": "primary", "lag_bytes": 0, "problem": null}, ...]}}}
 *
 * "copies" lists the server's instances: its primary and its replicas. While the primary is down,
 * the report has two more members: "newest" in the server's object, and "data" in each instance's
 * object. See the structs below.
 *
 * The report is a node of the tree (the fleet's shared state). It is only displayed: no program
 * bases a decision on it. The coordinator writes it for pools with `promoted_by: agent` or
 * `operator`. If only "lag_bytes" or "foreign" has changed, the coordinator rewrites the node at
 * most every REPLICA_REPORT_LAG_MS. It writes any other change at once.
 *
 * Threads:   none shared; the functions are pure.
 * Ownership: a report has no pointers. JSON that is returned is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_REPLICA_REPORT_H
#define TWINRING_COMMON_MODEL_POOL_REPLICA_REPORT_H

#include <jansson.h>

#include "common/model/pool/primaries.h"

enum { REPLICA_REPORT_LAG_MS = 2000, REPORT_WHY_SIZE = 600, INSTANCE_RACK_SIZE = 256 };

enum replica_role {
	REPLICA_ROLE_PRIMARY,
	REPLICA_ROLE_REPLICA, /* in sync with the primary */
	REPLICA_ROLE_SYNCING, /* was told to replicate the primary, and is not in sync yet */
	REPLICA_ROLE_AWAY,    /* does not answer, or cannot replicate; `problem` says why */
};

/* What data an instance has. It helps an operator to choose a new primary. */
struct replica_data {
	bool is_reported; /* false: the JSON has no member "data" */
	bool is_loading;
	/* The instance answers and is not loading. If false, `key_count` and `position` are zero
	 * (null in JSON). */
	bool is_known;
	uint64_t key_count;
	struct data_position position;
	bool has_proof;	    /* it is known to have every acknowledged write */
	bool may_have_more; /* it may have writes that the report's `newest` does not have */
};

struct replica_report {
	char address[INSTANCE_ADDRESS_SIZE];
	char rack[INSTANCE_RACK_SIZE]; /* "" is null in JSON */
	enum replica_role role;
	int64_t lag_bytes;	       /* below 0: not known (null in JSON) */
	char problem[REPORT_WHY_SIZE]; /* "" is null in JSON */
	/* Since when the instance has been failing, as Unix time. 0 (omitted in JSON) if it
	 * answers, or if the time is not known. */
	uint64_t failing_since_ms;
	struct replica_data data;
};

/* The connections that bypass the proxies. The list of hosts is short, because the reports on all
 * servers must fit into one node. */
enum { FOREIGN_HOSTS_MAX = 3, FOREIGN_HOST_SIZE = 48 };

struct foreign_report {
	uint32_t count; /* 0: the JSON has no member "foreign" */
	uint32_t host_count;
	bool has_more_hosts;
	char hosts[FOREIGN_HOSTS_MAX][FOREIGN_HOST_SIZE];
};

struct replica_set_report {
	char primary[INSTANCE_ADDRESS_SIZE]; /* "" (null in JSON): no instance takes writes now */
	uint64_t term;			     /* 0: replication is not set up yet */
	bool is_protected;		     /* a failure of the primary would lose no write */
	/* Why the server is not protected, or has no primary. "" is null in JSON. */
	char why[REPORT_WHY_SIZE];
	/* There is no primary until an operator acts. `why` ends with the command to run. */
	bool needs_operator;
	/* the instance that `promote --lose-writes` would choose; "" is left out of the JSON */
	char newest[INSTANCE_ADDRESS_SIZE];
	struct replica_report instances[PRIMARIES_FOLLOWERS_MAX + 1];
	uint32_t instance_count;
	struct foreign_report foreign; /* at all instances */
};

void foreign_report_add_host(struct foreign_report *r, struct slice host);
void foreign_report_add(struct foreign_report *sum, const struct foreign_report *more);

const char *replica_role_name(enum replica_role role);
/* One member of "servers". */
json_t *replica_set_report_to_json(const struct replica_set_report *r);

#endif

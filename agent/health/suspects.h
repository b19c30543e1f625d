/* suspects.h - reports in the tree which servers this host's proxies have marked down.
 *
 * When all worker threads of one proxy have considered a server down for two seconds, the agent
 * writes the node pools/POOL/suspects/SERVER/AGENT. The coordinator weighs these "suspicions"
 * together with the votes of the nannies, the agents that health-check the servers.
 *
 * Threads:   the agent's loop.
 * Ownership: borrows the keeper and the id.
 * Errors:    none; the keeper, which writes the agent's nodes to the tree, repeats failed writes.
 */
#ifndef TWINRING_AGENT_HEALTH_SUSPECTS_H
#define TWINRING_AGENT_HEALTH_SUSPECTS_H

#include <jansson.h>

#include "agent/store/ephemeral.h"

struct suspicion;

/* The owner sets the first two fields. */
struct suspects {
	struct keeper *keeper;
	const char *agent_id;
	struct suspicion *first;
};

/* Process the "health" event that a proxy has sent to the agent. */
void suspects_record(struct suspects *all, const char *proxy, const json_t *event);
/* Call it once a second: it writes the nodes, and forgets proxies that have gone silent. */
void suspects_check(struct suspects *all);
void suspects_fini(struct suspects *all);

#endif

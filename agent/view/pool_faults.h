/* pool_faults.h - finds out which servers of a pool are failing, from the reports of hosts and of
 * nannies.
 *
 * A host reports the faults that its proxies see. If its proxies have marked a server down, the
 * host also reports a suspicion of that server. A nanny reports a failing server by voting against
 * it.
 *
 * A report is ignored if its server has left the pool, or no longer has the reported address. It is
 * also ignored if the reporting host's agent has no session with the tree.
 *
 * Threads:   one; calls block.
 * Ownership: results are in the arena.
 * Errors:    none; what cannot be read is left out.
 */
#ifndef TWINRING_AGENT_VIEW_POOL_FAULTS_H
#define TWINRING_AGENT_VIEW_POOL_FAULTS_H

#include "agent/view/view.h"
#include "common/model/status/fleet_status.h"

struct ejection_record {
	const char *server, *why, *reason;
	int64_t until_ms;
	bool quarantined;
};

/* The node pools/P/verdict, where the coordinator reports on the votes. */
struct ejection_verdict {
	bool panic; /* too many servers are bad to eject them all */
	bool blind; /* too few nannies vote */
	struct {
		struct ejection_record *items;
		size_t count;
	} ejected;
};

struct ejection_verdict ejection_verdict_read(struct store_client *c, struct arena *a,
					      const char *pool);

/* Gives `p`, the status of the pool `v`, its faults with their advice, its symptoms, its failing
 * hosts and its silent servers. `p` must already have its votes, ejections and shards. */
void pool_faults_add(struct store_client *c, const struct pool_view *v, struct fleet_status *f,
		     struct pool_status *p);

/* Adds the faults of one host's report to `list`, except those that are out of date or concern an
 * ejected server. Returns false if no fault is left. */
bool pool_faults_of_host(struct arena *a, const struct diagnosis_context *context,
			 const struct pool_state *state, const char *agent,
			 const struct fault_report *report, struct pool_faults *list);

/* In the tree, a server's name is encoded as a node name (node_name()). Returns the server of
 * `ring` whose node name is `node`, or NULL. */
const struct server_spec *pool_server_of_node(const struct pool_spec *ring, const char *node);

/* True if an ejected server will return within a few probes, for example because it has a new
 * address. A server is not about to return if a nanny's probe has failed at its present address, if
 * its back-off is far from over, or if only an operator can bring it back. */
bool pool_awaits_return(const struct pool_status *p);
/* Returns why a failing server is not ejected, or NULL if no reason is known. */
const char *pool_why_server_stays(const struct pool_view *v, struct fleet_status *f,
				  const struct ejection_verdict *verdict, const char *server);

#endif

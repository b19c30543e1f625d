/* pool_faults.h - finds out which servers of a pool are failing, from the reports of hosts and of
 * nannies (the agents that health-check the servers).
 *
 * A fault is a reason why requests fail, such as a server that refuses the password. A host reports
 * the faults that its proxies see. If its proxies have marked a server down, the host also reports
 * a "suspicion" of that server. A nanny reports a failing server by voting against it.
 *
 * A report is ignored if its server has left the pool, or no longer has the reported address. It is
 * also ignored if the reporting host's agent has no session with the tree.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    none; what cannot be read is left out.
 */
#ifndef TWINRING_AGENT_VIEW_POOL_FAULTS_H
#define TWINRING_AGENT_VIEW_POOL_FAULTS_H

#include "agent/view/view.h"
#include "common/model/pool/diagnosis.h"

/* `report` is the status document, and `pool` is its entry for the pool `v`. `pool` must already
 * have the members "votes" and "suspects" (the suspicions). This function adds these members to
 * `pool`:
 * - "silent": {SERVER: REASON} for the servers that are still in the ring, although most nannies or
 *   most hosts report them as failing.
 * - "faults": as in fault.h. If a server is listed in "silent", its fault also has "detail". If the
 *   reason why that server is not ejected is known, the fault has "stays_because" too. While a
 *   transition moves a server to a new address, a fault at that address has "is_new_address".
 * - "failing_hosts": the agents whose clients get errors.
 * - "failed_percent": the mean share of failed requests on those hosts, or null. */
void pool_faults_add(struct store_client *c, const struct pool_view *v, const json_t *report,
		     json_t *pool);

/* `report` is one host's report. Add its faults to `list`, except those that are out of date or
 * concern an ejected server. Returns false if no fault is left. If this process runs in a
 * Kubernetes pod, each new entry gets the member "seen_in_pod", with `agent` as its value. */
bool pool_faults_of_host(const struct diagnosis_context *scene, const struct pool_state *state,
			 const char *agent, const json_t *report, json_t *list);

/* Add advice, as the member "help", to the entries in the "faults" and "ejected" lists of `pool`.
 * An entry in "replicated" gets advice too, if that server's primary or one of its replicas refuses
 * commands. pool_faults_add() already calls this function. */
void pool_faults_diagnose(const struct diagnosis_context *scene, json_t *pool);

/* In the tree, a server's name is encoded as a node name (node_name()). Returns the server of
 * `ring` whose node name is `node`, or NULL. */
const struct server_spec *pool_server_of_node(const struct pool_spec *ring, const char *node);
/* How many live hosts have a proxy that may use `pool`. */
uint32_t pool_host_count(const json_t *agents, const char *pool);
/* True if a proxy in this agent's registration may use the pool. `is_behind_routes`: no listener
 * leads directly to the pool. */
bool pool_host_may_use(const json_t *agent, const char *pool, bool is_behind_routes);

/* True if an ejected server will return within a few probes, for example because it has a new
 * address. A server is not about to return if a nanny's probe has failed at its present address, if
 * its back-off is far from over, or if only an operator can bring it back. */
bool pool_awaits_return(const json_t *pool);
/* Returns why a failing server is not ejected, or NULL if no reason is known. `verdict` is the
 * content of the node pools/P/verdict, where the coordinator reports on the votes. It may be
 * NULL. */
json_t *pool_why_server_stays(const struct pool_view *v, const json_t *report,
			      const json_t *verdict, const char *server);

#endif

/* pool_faults.h - finds out which servers of a pool fail now, from what hosts and nannies report.
 *
 * Reports about a server that has left the pool, or about an address that it no longer has, do not
 * count. Neither do those of silent hosts.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    none; what cannot be read is left out.
 */
#ifndef TWINRING_AGENT_VIEW_POOL_FAULTS_H
#define TWINRING_AGENT_VIEW_POOL_FAULTS_H

#include "agent/view/view.h"
#include "common/model/pool/diagnosis.h"

/* `pool` is the member of `report` for this view, and has its votes and suspects. It gets:
 *   "silent":         {SERVER: why} for servers in the ring that most voters find bad
 *   "faults":         as in fault.h. The fault of a silent server also has "detail", and
 *                     "stays_because" if the reason is known. The fault of a new address has
 *                     "is_new_address".
 *   "failed_percent": the mean share of failed requests on the "failing_hosts"; or null
 *   "failing_hosts":  the agents whose clients get errors */
void pool_faults_add(struct store_client *c, const struct pool_view *v, const json_t *report,
		     json_t *pool);

/* Add to `list` the faults in one host's report that are still relevant. False: there is none. In a
 * pod, a new entry gets `agent` as "seen_in_pod". */
bool pool_faults_of_host(const struct diagnosis_context *scene, const struct pool_state *state,
			 const char *agent, const json_t *report, json_t *list);

/* Add advice, as "help", to the pool's "faults" and "ejected" servers, and to "replicated" servers
 * whose instances refuse commands. pool_faults_add() does this, too. */
void pool_faults_diagnose(const struct diagnosis_context *scene, json_t *pool);

/* `node`: the server's name as the tree has it. NULL: the ring has no such server. */
const struct server_spec *pool_server_of_node(const struct pool_spec *ring, const char *node);
/* How many live hosts have a proxy that may use `pool`. */
uint32_t pool_host_count(const json_t *agents, const char *pool);

/* True if an ejected server will return within a few probes, for example because it has a new
 * address. No nanny has found a fault at that address, and neither a back-off nor an operator keeps
 * the server out. */
bool pool_awaits_return(const json_t *pool);
/* Why a bad server is not ejected. NULL: nothing is known to keep it in the ring. `verdict` may be
 * NULL. */
json_t *pool_why_server_stays(const struct pool_view *v, const json_t *report,
			      const json_t *verdict, const char *server);

#endif

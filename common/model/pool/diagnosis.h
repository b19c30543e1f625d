/* diagnosis.h - says which instance (primary or replica) of a server has a fault, and how to fix it
 * in this pool.
 *
 * The commands `status`, `servers` and `top`, the log, the status pages and webhooks all get their
 * advice on faults from here.
 *
 * Threads:   any.
 * Ownership: the context is borrowed. Returned documents are new references.
 * Errors:    none; reports may come from the tree, so members of a wrong type count as missing.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_DIAGNOSIS_H
#define TWINRING_COMMON_MODEL_POOL_DIAGNOSIS_H

#include "common/model/pool/fault.h"
#include "common/model/pool/topology.h"

/* Where the pool's servers and options are configured. The tree is the fleet's shared state. */
enum diagnosis_source { DIAGNOSIS_IN_TREE, DIAGNOSIS_IN_FILE, DIAGNOSIS_OF_DYNOMITE };

/* Where the pool's servers come from. Those from DNS cannot be added or replaced by a command. */
enum diagnosis_servers {
	DIAGNOSIS_SERVERS_LISTED,
	DIAGNOSIS_SERVERS_FROM_DNS,
	DIAGNOSIS_SERVERS_UNKNOWN,
};

struct diagnosis_context {
	const char *name;
	const struct pool_spec *pool; /* the ring in force; NULL: it is not known */
	const struct pool_spec *next; /* the other ring of a transition; NULL: there is none */
	enum diagnosis_source source;
	enum diagnosis_servers servers;
	/* {SERVER: {"primary", "copies"}} as in replica_report.h; NULL: not known. */
	const json_t *replicated;
};

/* Add "help" to a fault in the format of fault.h. For a server with replicas, also add "copy": the
 * address of the instance that has the fault. If replicas confirm writes too late, add
 * "slow_replicas". */
void diagnosis_add(const struct diagnosis_context *context, json_t *fault);

/* True if the fault was seen at an instance that is no longer the primary. */
bool diagnosis_is_outdated(const struct diagnosis_context *context, const json_t *fault);

/* Advice for a server that has no primary, if one of its instances refuses the coordinator's
 * commands. Otherwise NULL, because the reason in the server's report already has the advice. */
json_t *diagnosis_of_copies(const struct diagnosis_context *context, const char *server);

#endif

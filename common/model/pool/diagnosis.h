/* diagnosis.h - says which instance of a server a fault is about, and what helps in this pool.
 *
 * status, servers, top, the log, the pages and webhooks all get their advice on faults from here.
 *
 * Threads:   any.
 * Ownership: the context is borrowed. Returned documents are new references.
 * Errors:    none; reports may come from the tree, so members of a wrong type count as missing.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_DIAGNOSIS_H
#define TWINRING_COMMON_MODEL_POOL_DIAGNOSIS_H

#include "common/model/pool/fault.h"
#include "common/model/pool/topology.h"

/* Who changes the pool's servers and options. */
enum diagnosis_source { DIAGNOSIS_IN_TREE, DIAGNOSIS_IN_FILE, DIAGNOSIS_OF_DYNOMITE };

/* No command adds or replaces a server that DNS names. */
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

/* Adds "help" to a fault as in fault.h. A server with replicas also gets "copy", the address that
 * the fault is about, and "slow_replicas" if they confirm too late. */
void diagnosis_add(const struct diagnosis_context *context, json_t *fault);

/* True if the fault was seen at an instance that is no longer the primary. */
bool diagnosis_is_outdated(const struct diagnosis_context *context, const json_t *fault);

/* What helps a server without a primary, if one of its instances refuses the coordinator. Else
 * NULL: the reason in its report says what helps. */
json_t *diagnosis_of_copies(const struct diagnosis_context *context, const char *server);

#endif

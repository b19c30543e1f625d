/* diagnosis.h - turns a fault into advice: which instance (primary or replica) has the fault, and
 * how to fix it in this pool.
 *
 * A fault is a reason why requests fail, such as a server that is out of memory (fault.h). The
 * commands `status`, `servers` and `top`, the log, the status pages and webhooks all get their
 * advice on faults from here.
 *
 * Threads:   any.
 * Ownership: the context is borrowed. Advice is in the arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_DIAGNOSIS_H
#define TWINRING_COMMON_MODEL_POOL_DIAGNOSIS_H

#include "common/model/pool/fault_report.h"
#include "common/model/pool/shard_status.h"

/* Where the pool's servers and options are configured. The tree is the fleet's shared state. */
enum diagnosis_source { DIAGNOSIS_IN_TREE, DIAGNOSIS_IN_FILE, DIAGNOSIS_OF_DYNOMITE };

/* Where the pool's servers come from. If they come from DNS, no command can add or replace one. */
enum diagnosis_servers {
	DIAGNOSIS_SERVERS_LISTED,
	DIAGNOSIS_SERVERS_FROM_DNS,
	DIAGNOSIS_SERVERS_UNKNOWN,
};

struct diagnosis_context {
	const char *name;
	const struct pool_spec *pool; /* the pool's current ring; NULL: not known */
	const struct pool_spec *next; /* the ring that the pool is migrating to; NULL: none */
	enum diagnosis_source source;
	enum diagnosis_servers servers;
	struct shard_statuses shards; /* what is known of the servers with replicas */
};

/* Sets the fault's `help`. For a server with replicas, it also sets `instance`, and `slow_replicas`
 * if writes are confirmed too late. */
void diagnosis_add(struct arena *a, const struct diagnosis_context *context,
		   struct pool_fault *fault);

/* True if the fault was seen at an instance that is no longer the primary. */
bool diagnosis_is_outdated(const struct diagnosis_context *context, const struct pool_fault *fault);

/* If the server has no primary, and one of its instances refuses the coordinator's commands,
 * returns advice. Otherwise returns NULL. If the server has no primary for another reason, the
 * coordinator's report already contains advice. `shard` may be NULL. */
const char *diagnosis_of_shard(struct arena *a, const struct diagnosis_context *context,
			       const struct shard_status *shard);

/* Advice on the keys that a split has left in this database of the primary at `address`. */
const char *diagnosis_of_old_keys(struct arena *a, const struct diagnosis_context *context,
				  const char *address, uint32_t database);

#endif

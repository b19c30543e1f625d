/* redis_role.h - the fields of Redis's INFO that identify the process and its role in replication.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a plain value without pointers.
 * Errors:    lines that are not understood, or too long, are ignored.
 */
#ifndef TWINRING_COMMON_CLIENT_REDIS_ROLE_H
#define TWINRING_COMMON_CLIENT_REDIS_ROLE_H

#include "common/model/pool/label.h"

enum { REPLICA_LAG_MAX_S = 2 }; /* min-replicas-max-lag, as the coordinator sets it */

struct redis_role {
	char process[LABEL_PROCESS_MAX]; /* run_id; "": not reported */
	char history[LABEL_PROCESS_MAX]; /* master_replid: a master and its replicas share it */
	uint64_t offset;		 /* master_repl_offset */
	bool is_master, is_replica;	 /* both are false if INFO has no role */
	bool is_linked;			 /* replica: connected to its master */
	bool is_syncing;		 /* replica: it is getting a full sync */
	bool demands_replica;		 /* master: it has min-replicas-to-write */
	bool has_good_replica;		 /* master: it counts at least one replica as good */
	bool has_recent_replica; /* master: a replica has acknowledged within REPLICA_LAG_MAX_S */
};

/* Update `role` from a reply to INFO. Fields that the reply does not cover keep their values. */
void redis_role_read(struct redis_role *role, struct slice info);

/* True if this process is a master, and the label names its run_id. The label is a Redis key in
 * which the coordinator records which process is the primary. The coordinator writes the label for
 * pools with `promoted_by: agent` or `operator`. */
bool redis_role_is_labelled_primary(const struct redis_role *role, const struct label *label);
/* True if this is the master that had this run_id and replication id. It has not been a replica
 * since, because each promotion gives a new replication id. */
bool redis_role_stays_master(const struct redis_role *role, const char *process,
			     const char *history);

#endif

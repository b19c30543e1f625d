/* replica_view.h - a "view": the state of one Redis instance, parsed from its replies to one poll
 * by the coordinator.
 *
 * The coordinator keeps three keys of its own on each server:
 * - The label holds the server's name, the primary's run_id, and the term, a number that grows with
 *   each promotion.
 * - The "number of copies" is 2 if a write must wait for a replica, and 1 if not.
 * - The progress counter is incremented after writes, and shows which instance is more up to date.
 *
 * Each replica logs in to its primary with an ACL user that is named after the replica's run_id
 * ("process").
 *
 * A few more facts about an instance are stored there without using keys. The coordinator encodes
 * them in the names of disabled ACL users, the "marker users".
 *
 * Threads:   any; the functions are pure.
 * Ownership: a plain value without pointers.
 * Errors:    if a reply is an error or is not understood, the view's fields stay as they are.
 */
#ifndef TWINRING_AGENT_PROMOTE_REPLICA_VIEW_H
#define TWINRING_AGENT_PROMOTE_REPLICA_VIEW_H

#include "common/client/redis_role.h"
#include "common/client/unlisted_replica.h"
#include "common/model/pool/own_names.h"
#include "common/model/pool/primaries.h"

enum {
	VIEW_LIST_MAX = 32,
	VIEW_LABEL_SIZE = 4096,
	VIEW_NAME_SIZE = 96,
	VIEW_MODULE_MAX = 16,
	VIEW_MODULE_SIZE = 32,
};

/* A connection over which a replica follows this instance. */
struct replica_client {
	uint64_t id;
	/* The replica's run_id, taken from the name of the ACL user with which it logged in. It is
	 * "" if the coordinator did not create that user. */
	char process[INSTANCE_PROCESS_SIZE];
	char ip[VIEW_NAME_SIZE];
	bool is_in_full_sync; /* the replica has acknowledged nothing yet */
};

/* A replica that is online, as INFO shows it. */
struct replica_ack {
	char ip[VIEW_NAME_SIZE];
	uint64_t port;	 /* the port on which the replica listens */
	uint64_t offset; /* the replication offset that it has acknowledged */
};

/* How often a command that saves settings has run. */
struct save_count {
	uint64_t calls, failed_calls;
};

struct replica_view {
	uint64_t asked_us; /* when the poll was sent; the fields below were read after that */

	/* From INFO. */
	struct redis_role role;
	/* master_replid2: its previous replication id */
	char history_before[INSTANCE_PROCESS_SIZE];
	/* second_repl_offset: below this offset, the instance has all writes that were made under
	 * the previous replication id */
	uint64_t offset_before;
	uint64_t applied_offset; /* slave_repl_offset */
	bool has_backlog;
	char master_host[INSTANCE_ADDRESS_SIZE];
	uint64_t master_port, tcp_port;
	uint64_t key_count, expiring_count; /* keys, and keys with a TTL, in all databases */
	uint64_t change_count;		    /* changes since its last snapshot */
	/* memory in use, and the part of it that does not count against maxmemory */
	uint64_t used_bytes, buffer_bytes;
	uint64_t evicted_count;
	uint64_t client_count, accepted_count; /* connections now, and since its start */
	uint64_t info_calls;	  /* the count of INFO calls; a drop shows a CONFIG RESETSTAT */
	uint64_t skipped_count;	  /* replicated commands that have failed on this instance */
	uint64_t full_sync_count; /* full syncs that it has begun for its replicas */
	uint32_t acking_count;	  /* replicas that are online and have acknowledged recently */
	struct replica_ack acks[VIEW_LIST_MAX];
	uint32_t ack_count;
	struct replica_links links;
	char modules[VIEW_MODULE_MAX][VIEW_MODULE_SIZE]; /* the names of the loaded modules */
	uint32_t module_count;
	struct instance_traits traits;
	bool is_loading, is_too_old, is_cluster;
	bool has_aof, has_failed_aof_write, has_failed_snapshot;
	struct save_count config_rewrites, acl_saves;
	bool has_loaded_acl;
	/* maxmemory-policy is allkeys-random or allkeys-lrm, respectively */
	bool evicts_at_random, evicts_unwritten;

	/* From the coordinator's three keys. These keys cannot be read while the instance loads its
	 * data. */
	bool knows_keys;
	bool has_label, has_bad_label;
	struct label label;
	char label_text[VIEW_LABEL_SIZE];
	bool has_copies, has_progress_key;
	uint64_t copies;
	/* the progress counter; 0 if the key is missing, or below PROGRESS_MIN */
	uint64_t progress;

	/* From CONFIG GET. */
	uint64_t min_replicas, max_lag_s;
	uint64_t
	    priority; /* replica-priority; INFO omits it for a replica that restarts as a master */
	bool is_last_choice; /* the priority is 0 */
	/* the instance deletes its data before it loads a full sync, so an aborted sync leaves it
	 * empty */
	bool flushes_before_load;
	bool has_save_points, stops_on_failed_snapshot, evicts_as_replica;
	/* The instance is configured to accept writes as a replica, or to refuse reads while it is
	 * disconnected from its primary. */
	bool is_set_wrongly;

	/* From ACL USERS and CLIENT LIST TYPE replica. */
	/* the run_ids of the replicas that have an ACL user on this instance */
	char users[VIEW_LIST_MAX][INSTANCE_PROCESS_SIZE];
	uint32_t user_count;
	bool has_rewritten_user;
	/* How many of the evictions in `evicted_count` happened while the instance was a master.
	 * This number is stored in the name of the marker user with EVICTED_USER_PREFIX. */
	uint64_t evicted_as_master;
	/* The name of the marker user with SAVED_USER_PREFIX. If there are several such users, this
	 * is the last one in ACL USERS. */
	char saved_user[VIEW_NAME_SIZE];
	struct replica_client replicas[VIEW_LIST_MAX];
	uint32_t replica_count;
};

/* Each of these parses one whole RESP reply into *v. */
void replica_view_read_info(struct replica_view *v, struct slice reply);
void replica_view_read_label(struct replica_view *v, struct slice reply);
void replica_view_read_copies(struct replica_view *v, struct slice reply);
void replica_view_read_progress(struct replica_view *v, struct slice reply);
void replica_view_read_config(struct replica_view *v, struct slice reply);
void replica_view_read_users(struct replica_view *v, struct slice reply);
void replica_view_read_replicas(struct replica_view *v, struct slice reply);

/* True if the instance is detached: as a replica of port 0, it gets no writes from clients or from
 * a primary. */
bool replica_view_is_detached(const struct replica_view *v);
/* True if the data is at the instance's replication id and offset. After a failed full sync, an
 * instance is empty, but can still report both. */
bool replica_view_is_at_offset(const struct replica_view *v);
bool replica_view_has_user(const struct replica_view *v, const char *process);
/* Returns the connection of the replica with the run_id `process`, or NULL. If that replica has two
 * connections, returns the older one. */
const struct replica_client *replica_view_replica(const struct replica_view *v,
						  const char *process);
/* The number of keys, not counting Twinring's own three: label, number of copies and progress
 * counter. */
uint64_t replica_view_data_keys(const struct replica_view *v);
bool replica_view_has_data(const struct replica_view *v);
/* True if the instance answers writes with -MISCONF, because it cannot write to its disk. */
bool replica_view_refuses_writes(const struct replica_view *v);
/* True if this Redis process has run CONFIG REWRITE for another client since the coordinator's own
 * last CONFIG REWRITE. The second function does the same for ACL SAVE. */
bool replica_view_has_new_rewrite(const struct replica_view *v);
bool replica_view_has_new_acl_save(const struct replica_view *v);
/* True if ACL LOAD has deleted the marker user with SAVED_USER_PREFIX. That user records which
 * calls of CONFIG REWRITE and ACL SAVE the coordinator has already handled. Until the coordinator
 * has created that user again, replica_view_has_new_rewrite() is false. */
bool replica_view_has_lost_saved_user(const struct replica_view *v);
/* Build the name of the marker user with SAVED_USER_PREFIX. The name records how many calls of
 * CONFIG REWRITE and of ACL SAVE the coordinator has already handled for this Redis process. */
void replica_view_saved_user(const struct replica_view *v, uint64_t rewrites, uint64_t acl_saves,
			     char out[VIEW_NAME_SIZE]);

#endif

/* replica_view.h - a "view": the state of one Redis instance, parsed from its replies to one poll.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a plain value without pointers.
 * Errors:    a reply that is an error, or is not understood, leaves its fields as they are.
 */
#ifndef TWINRING_AGENT_PROMOTE_REPLICA_VIEW_H
#define TWINRING_AGENT_PROMOTE_REPLICA_VIEW_H

#include "common/client/redis_role.h"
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
	/* its run_id, from its user name; "": not a user of ours */
	char process[COPY_PROCESS_SIZE];
	char ip[VIEW_NAME_SIZE];
	bool is_in_full_sync; /* it has acknowledged nothing yet */
};

/* A replica that is online, as INFO shows it. */
struct replica_ack {
	char ip[VIEW_NAME_SIZE];
	uint64_t port;	 /* on which it listens */
	uint64_t offset; /* that it has acknowledged */
};

/* How often a command that saves settings has run. */
struct save_count {
	uint64_t calls, failed_calls;
};

struct replica_view {
	uint64_t asked_us; /* when the poll was sent; all fields below are newer */

	/* INFO */
	struct redis_role role;
	char history_before[COPY_PROCESS_SIZE]; /* master_replid2 ... */
	/* ... and the first offset under that id that this instance does not have */
	uint64_t offset_before;
	char master_host[COPY_ADDRESS_SIZE];
	uint64_t master_port, tcp_port;
	uint64_t key_count, expiring_count; /* of all databases */
	uint64_t change_count;		    /* since its last snapshot */
	uint64_t used_bytes, buffer_bytes;  /* the buffers do not count for maxmemory */
	uint64_t evicted_count;
	uint64_t info_calls;	  /* falls at CONFIG RESETSTAT */
	uint64_t skipped_count;	  /* commands of its primary that have failed here */
	uint64_t full_sync_count; /* full syncs that it has begun for its replicas */
	uint32_t acking_count;	  /* replicas that are online and have acknowledged recently */
	struct replica_ack acks[VIEW_LIST_MAX];
	uint32_t ack_count;
	char modules[VIEW_MODULE_MAX][VIEW_MODULE_SIZE]; /* their names */
	uint32_t module_count;
	struct copy_traits traits;
	bool is_loading, is_too_old, is_cluster;
	bool has_aof, has_failed_aof_write, has_failed_snapshot;
	struct save_count config_rewrites, acl_saves;
	bool has_loaded_acl;
	bool evicts_at_random, evicts_unwritten; /* allkeys-random, allkeys-lrm */

	/* Keys. They cannot be read while the instance loads its data. */
	bool knows_keys;
	bool has_label, has_bad_label;
	struct label label;
	char label_text[VIEW_LABEL_SIZE];
	bool has_copies, has_progress_key;
	uint64_t copies;
	uint64_t progress; /* 0: the key is missing, or below PROGRESS_MIN */

	/* CONFIG GET */
	uint64_t min_replicas, max_lag_s;
	bool flushes_before_load; /* a full sync that is aborted would leave it empty */
	bool has_save_points, stops_on_failed_snapshot, evicts_as_replica;
	/* as a replica it accepts writes, or refuses reads while disconnected */
	bool is_set_wrongly;

	/* ACL USERS, CLIENT LIST TYPE replica */
	char users[VIEW_LIST_MAX][COPY_PROCESS_SIZE]; /* the run_ids that have a user here */
	uint32_t user_count;
	bool has_rewritten_user;
	/* evictions while it was a master, from the name of the user with EVICTED_USER_PREFIX */
	uint64_t evicted_as_master;
	char saved_user[VIEW_NAME_SIZE]; /* the last user with SAVED_USER_PREFIX */
	struct replica_client replicas[VIEW_LIST_MAX];
	uint32_t replica_count;
};

/* Each takes one whole RESP reply. */
void replica_view_read_info(struct replica_view *v, struct slice reply);
void replica_view_read_label(struct replica_view *v, struct slice reply);
void replica_view_read_copies(struct replica_view *v, struct slice reply);
void replica_view_read_progress(struct replica_view *v, struct slice reply);
void replica_view_read_config(struct replica_view *v, struct slice reply);
void replica_view_read_users(struct replica_view *v, struct slice reply);
void replica_view_read_replicas(struct replica_view *v, struct slice reply);

/* True if the instance is cut: as a replica of port 0, it gets no writes from clients or from a
 * primary. */
bool replica_view_is_cut(const struct replica_view *v);
bool replica_view_has_user(const struct replica_view *v, const char *process);
/* The connection of the replica `process`, the oldest if it has two. NULL: it has none. */
const struct replica_client *replica_view_replica(const struct replica_view *v,
						  const char *process);
/* The number of keys, not counting Twinring's own three: label, number of copies and progress
 * counter. */
uint64_t replica_view_data_keys(const struct replica_view *v);
bool replica_view_has_data(const struct replica_view *v);
/* True if the instance answers writes with -MISCONF, because it cannot write to its disk. */
bool replica_view_refuses_writes(const struct replica_view *v);
/* True if somebody has sent this process CONFIG REWRITE, or ACL SAVE, since the coordinator last
 * did. */
bool replica_view_has_new_rewrite(const struct replica_view *v);
bool replica_view_has_new_acl_save(const struct replica_view *v);
/* True if ACL LOAD has deleted the user with SAVED_USER_PREFIX, whose name counts the saves. Until
 * the coordinator has made that user again, replica_view_has_new_rewrite() is false. */
bool replica_view_has_lost_saved_user(const struct replica_view *v);
/* The name of the marker user that records how many saves of this process the coordinator has
 * handled. */
void replica_view_saved_user(const struct replica_view *v, uint64_t rewrites, uint64_t acl_saves,
			     char out[VIEW_NAME_SIZE]);

#endif

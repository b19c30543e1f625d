/* copy_view.h - what the coordinator has seen of one copy of a server, read from its replies.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a plain value without pointers.
 * Errors:    a reply that is an error, or is not understood, leaves its fields as they are.
 */
#ifndef TWINRING_AGENT_PROMOTE_COPY_VIEW_H
#define TWINRING_AGENT_PROMOTE_COPY_VIEW_H

#include "common/client/redis_role.h"
#include "common/model/pool/primaries.h"

/* A follower logs in at its primary as this user, with its own run_id appended. */
#define REPLICA_USER_PREFIX "twinring-replica-"

enum {
	VIEW_LIST_MAX = 32,
	VIEW_LABEL_SIZE = 4096,
	REPLICA_LAG_MAX_S = 2, /* min-replicas-max-lag */
};

/* A connection over which a replica follows this copy. */
struct replica_client {
	uint64_t id;
	char process[COPY_PROCESS_SIZE]; /* by its user; "": that is no user of ours */
};

struct copy_view {
	uint64_t asked_us; /* all below was true at some time after this */

	/* INFO */
	struct redis_role role;
	char history_before[COPY_PROCESS_SIZE]; /* master_replid2 */
	char master_host[COPY_ADDRESS_SIZE];
	uint64_t master_port;
	uint64_t key_count;    /* of all databases */
	uint32_t acking_count; /* replicas that are online and have acknowledged of late */
	bool is_loading, is_too_old, is_cluster;

	/* Keys. They cannot be read while the copy loads its data. */
	bool knows_keys;
	bool has_label, has_bad_label;
	struct label label;
	char label_text[VIEW_LABEL_SIZE];
	bool has_copies;
	uint64_t copies;

	/* CONFIG GET */
	uint64_t min_replicas, max_lag_s;
	bool flushes_before_load; /* a full copy that breaks off would leave it empty */

	/* ACL USERS, CLIENT LIST TYPE replica */
	char users[VIEW_LIST_MAX][COPY_PROCESS_SIZE]; /* the run_ids that have a user here */
	uint32_t user_count;
	struct replica_client replicas[VIEW_LIST_MAX];
	uint32_t replica_count;
};

/* Each takes one whole RESP reply. */
void copy_view_read_info(struct copy_view *v, struct slice reply);
void copy_view_read_label(struct copy_view *v, struct slice reply);
void copy_view_read_copies(struct copy_view *v, struct slice reply);
void copy_view_read_config(struct copy_view *v, struct slice reply);
void copy_view_read_users(struct copy_view *v, struct slice reply);
void copy_view_read_replicas(struct copy_view *v, struct slice reply);

/* Take the next line off the text of CLIENT LIST. False: there is none. *value_out is the value of
 * `field`, such as " name=", and empty if the line lacks it. */
bool client_list_next(struct slice *rest, const char *field, uint64_t *id_out,
		      struct slice *value_out);

/* It is a replica of port 0: it takes no writes, and gets none from a primary. */
bool copy_view_is_cut(const struct copy_view *v);
bool copy_view_has_user(const struct copy_view *v, const char *process);
/* True if it has other keys than the label and the number of copies. */
bool copy_view_has_data(const struct copy_view *v);

#endif

/* primaries.h - the node pools/P/primaries in the tree (the fleet's shared state). The node records
 * which instance of each server is the primary, and which replicas may have confirmed a write.
 *
 * 	{"format": 1, "serial": 12, "coordinator": TOKEN, "servers": {"s0": {"term": 3,
 * 	 "primary": "10.0.1.1:6379", "process": RUN_ID, "followers": {"10.0.2.1:6379": RUN_ID},
 * 	 "alone": false, "intact_since": 0}}}
 *
 * The node has one record for each server of pool P.
 *
 * The term is a number that grows with each promotion of one of the server's instances. A follower
 * is a replica that is listed in the server's record. A replica "confirms" a write when it tells
 * the primary that it has the write, so that WAIT counts this replica. A write is "acknowledged"
 * when the client has been told that the write succeeded.
 *
 * The invariant: unless `alone` is set, each acknowledged write is on one of the followers. Only
 * the coordinator writes the node, by compare-and-set, and each write raises `serial`.
 *
 * A record may have more members than the example shows: see struct primary_record. A missing
 * member means "not known".
 *
 * Threads:   none shared; the functions are pure.
 * Ownership: struct primaries owns its records until primaries_fini(). A record has no pointers.
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_PRIMARIES_H
#define TWINRING_COMMON_MODEL_POOL_PRIMARIES_H

#include "common/base/err.h"
#include "common/base/scratch.h"

enum {
	PRIMARIES_FORMAT = 1,
	PRIMARIES_FOLLOWERS_MAX = 15,
	PRIMARIES_GAPS_MAX = 4,
	INSTANCE_ADDRESS_SIZE = 272, /* "HOST:PORT" and a NUL */
	INSTANCE_PROCESS_SIZE = 41,  /* the run_id of a Redis and a NUL */
	SERVER_NAME_SIZE = 280,	     /* a server's name in the ring and a NUL */
	COORDINATOR_TOKEN_SIZE = 33,
};

/* One Redis process. A restart keeps the address, but changes `process`. */
struct instance_process {
	char address[INSTANCE_ADDRESS_SIZE];
	char process[INSTANCE_PROCESS_SIZE];
};

/* A "position" says how new the data of an instance is. The position is read from two Redis keys on
 * that instance. `term` is from the label, a key that the coordinator writes. `progress` is the
 * value of REDIS_PROGRESS_KEY, a counter that grows with writes. */
struct data_position {
	uint64_t term, progress;
};

enum follower_state {
	FOLLOWER_ACTIVE,
	/* The replica is in a full sync, and CLIENT PAUSE keeps it from applying later writes. So
	 * it confirms only the writes that are in the snapshot. */
	FOLLOWER_JOINING,
	/* As FOLLOWER_JOINING, with two more guarantees (agent/promote/joining.h). First, the
	 * replica's password on the primary has been changed, so the replica cannot start another
	 * full sync. Second, another follower already has all writes of the present snapshot. So
	 * this replica is never the only one that has confirmed a write, and a promotion may ignore
	 * it. For one exception, see matters() in agent/promote/failover.c. */
	FOLLOWER_HELD,
	/* The replica may have confirmed writes in the past, but confirms no new ones. Either the
	 * primary sends it nothing, or the primary continues without replicas. */
	FOLLOWER_DISCONNECTED,
};

struct follower_entry {
	char address[INSTANCE_ADDRESS_SIZE];
	char process[INSTANCE_PROCESS_SIZE];
	enum follower_state state; /* in JSON, each state is a list of addresses: "joining" ... */
};

/* A range of writes that may be lost. A gap arises when a primary restarts with outdated data.
 * `from` is the position of that data, and `until_term` is the term that began with the restart.
 * If another instance has a position after `from` and a term before `until_term`, it may still hold
 * the lost writes. We say that such an instance is inside the gap. */
struct data_gap {
	struct data_position from;
	uint64_t until_term;
};

enum eviction { EVICTS_NOTHING, EVICTS_EXPIRING_KEYS, EVICTS_ANY_KEY };

/* The version of a Redis, and the settings that decide whether it can lose keys. */
struct instance_traits {
	uint32_t version; /* 1000 * major + minor; 0: the traits are not known */
	bool is_valkey;
	bool persists; /* it has `appendonly` or `save` */
	enum eviction eviction;
	uint64_t maxmemory_bytes; /* 0: no limit */
	uint64_t database_count;  /* 0: not known */
};

struct primary_record {
	char server[SERVER_NAME_SIZE];
	uint64_t term; /* starts at 1, and rises before each attempt to promote */
	/* The latest term that began with a possible loss of acknowledged writes, as after a forced
	 * promotion. All writes from that term on are intact. 0: there was no such term. */
	uint64_t intact_since;
	struct instance_process primary;
	struct follower_entry followers[PRIMARIES_FOLLOWERS_MAX];
	uint32_t follower_count;
	bool alone; /* some acknowledged writes may be on the primary only */
	/* The record may be out of date, for example after the tree was restored from a backup. The
	 * coordinator does not act on such a record until all instances have answered. The JSON
	 * member is "doubted", and is left out when false. */
	bool is_unverified;

	uint64_t primary_since; /* the term in which `primary` became the primary; 0: not known */
	/* These two fields are set after a planned promotion. `heir_of` is the run_id of the
	 * previous primary. `heir_since` is the term in which that instance became the primary. The
	 * new primary has every write that the previous primary executed from that term on. Both
	 * fields are copied into the label. */
	char heir_of[INSTANCE_PROCESS_SIZE];
	uint64_t heir_since;
	/* The primary's master_replid; "": not known. It identifies followers without a label. */
	char history[INSTANCE_PROCESS_SIZE];
	/* The primary's traits. A replica can take over only if its traits are at least as good. */
	struct instance_traits traits;
	/* A replica that was disconnected or removed gets no more writes, so its position stops
	 * growing. `cutoff` is a position that is higher than the positions of all those replicas.
	 * So an instance at or beyond `cutoff` has every write that those replicas have.
	 * cutoff.term is 0 if the cutoff is not known. */
	struct data_position cutoff;
	/* True if some writers, such as clients without a proxy, do not raise the progress
	 * counter. Two instances at the same position may then have different data. */
	bool has_uncounted_writes;
	struct data_gap gaps[PRIMARIES_GAPS_MAX]; /* the oldest first */
	uint32_t gap_count;
	/* These instances have skipped writes or evicted keys. They need a full sync, even after a
	 * restart.
	 */
	char damaged[PRIMARIES_FOLLOWERS_MAX + 1][INSTANCE_ADDRESS_SIZE];
	uint32_t damaged_count;
};

struct primaries {
	uint32_t format;
	uint64_t serial;
	uint64_t forgotten_term; /* the highest term among the records that were removed */
	/* a token that is new each time an agent is elected */
	char coordinator[COORDINATOR_TOKEN_SIZE];
	struct primary_record *records;
	uint32_t count;
};

/* After an error *out is empty. Unknown keys are ignored. A coordinator must not write a node whose
 * format is above PRIMARIES_FORMAT. `where_out` may be NULL. */
enum err primaries_parse(struct slice text, struct primaries *out, struct err_at *where_out);
/* Replaces the content of *out. */
void primaries_print(const struct primaries *p, struct scratch *out);

/* NULL: the server has no record. The pointer is valid until `p` changes. */
const struct primary_record *primaries_find(const struct primaries *p, const char *server);
/* Add a copy of `record`, or replace the record of the same server. */
void primaries_put(struct primaries *p, const struct primary_record *record);
void primaries_remove(struct primaries *p, const char *server);
/* Make a deep copy. The old content of *to is not freed. */
void primaries_copy(struct primaries *to, const struct primaries *from);
void primaries_fini(struct primaries *p);

/* NULL: no follower has this address. */
const struct follower_entry *primary_record_follower(const struct primary_record *r,
						     const char *address);
/* Add a follower, or change the one with this address. The record must not be full. */
void primary_record_set_follower(struct primary_record *r, const struct instance_process *instance,
				 enum follower_state state);
bool primary_record_is_damaged(const struct primary_record *r, const char *address);
/* If the list is full, the oldest address is dropped. */
void primary_record_add_damaged(struct primary_record *r, const char *address);
void primary_record_remove_damaged(struct primary_record *r, const char *address);
/* If the list is full, its two oldest gaps become one. */
void primary_record_add_gap(struct primary_record *r, struct data_gap gap);

/* Returns a negative number if `a` is older than `b`, 0 if they are equal, and else a positive
 * one. */
int data_position_compare(struct data_position a, struct data_position b);

#endif

/* primaries.h - which instance of each server is the primary, and which replicas may have confirmed
 * a write (pools/P/primaries).
 *
 * 	{"format": 1, "serial": 12, "coordinator": TOKEN, "servers": {"s0": {"term": 3,
 * 	 "primary": "10.0.1.1:6379", "process": RUN_ID, "followers": {"10.0.2.1:6379": RUN_ID},
 * 	 "alone": false, "intact_since": 0}}}
 *
 * A follower is a replica that is listed in the server's record. The invariant: unless `alone` is
 * set, each acknowledged write is on one of the followers. Only the coordinator writes the node, by
 * compare-and-set, and each write raises `serial`.
 *
 * A record may have more members: see struct primary_record. A coordinator of release 0.2.0 drops
 * them. Nothing is ever concluded from their absence, so coordinators of both releases can
 * alternate.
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
	COPY_ADDRESS_SIZE = 272, /* "HOST:PORT" and a NUL */
	COPY_PROCESS_SIZE = 41,	 /* the run_id of a Redis and a NUL */
	COPY_SERVER_SIZE = 280,	 /* a server's name in the ring and a NUL */
	COPY_TOKEN_SIZE = 33,
};

/* One Redis process. A restart keeps the address, but changes `process`. */
struct copy_process {
	char address[COPY_ADDRESS_SIZE];
	char process[COPY_PROCESS_SIZE];
};

/* How new the data of an instance is: the term in its label (label.h), and its progress counter
 * (REDIS_PROGRESS_KEY), which grows with writes. */
struct data_position {
	uint64_t term, progress;
};

enum follower_state {
	FOLLOWER_ACTIVE,
	/* The replica is paused, so it confirms only the writes that it has loaded in a full
	 * sync. */
	FOLLOWER_JOINING,
	/* The replica is paused and cannot log in for another full sync. Another follower has all
	 * of its data, so promotions do not wait for it. */
	FOLLOWER_HELD,
	/* The replica may have confirmed writes, but no longer does: the primary sends it nothing,
	 * or continues without replicas. */
	FOLLOWER_DISCONNECTED,
};

struct follower_entry {
	char address[COPY_ADDRESS_SIZE];
	char process[COPY_PROCESS_SIZE];
	enum follower_state state; /* stored as lists of addresses: "joining", "held" ... */
};

/* A primary restarted in term `until_term`, and continued with the older data of position `from`.
 * An instance whose position is between the two may have acknowledged writes that the primary is
 * missing. */
struct data_gap {
	struct data_position from;
	uint64_t until_term;
};

enum eviction { EVICTS_NOTHING, EVICTS_EXPIRING_KEYS, EVICTS_ANY_KEY };

/* The version of a Redis, and the settings that decide whether it can lose keys. */
struct copy_traits {
	uint32_t version; /* 1000 * major + minor; 0: the traits are not known */
	bool is_valkey;
	bool persists; /* it has `appendonly` or `save` */
	enum eviction eviction;
	uint64_t maxmemory_bytes; /* 0: no limit */
	uint64_t database_count;  /* 0: not known */
};

struct primary_record {
	char server[COPY_SERVER_SIZE];
	uint64_t term; /* rises before each attempt to promote; from 1 */
	/* The last term whose primary may be missing writes that were acknowledged before; 0:
	 * none. */
	uint64_t intact_since;
	struct copy_process primary;
	struct follower_entry followers[PRIMARIES_FOLLOWERS_MAX];
	uint32_t follower_count;
	bool alone; /* the primary may have acknowledged writes that no follower has */
	/* The record may be out of date, for example after the tree was restored from a backup. The
	 * coordinator does not act on it until all instances have answered. The JSON member is
	 * "doubted", and is left out when false. */
	bool is_doubted;

	uint64_t
	    primary_since; /* this process has been the primary since this term; 0: not known */
	char heir_of[COPY_PROCESS_SIZE]; /* these two are for the label: label.h */
	uint64_t heir_since;
	/* of the primary; a replica must be at least as good to take over */
	struct copy_traits traits;
	/* Data at this position includes every write that any instance has, except for the writes
	 * of the connected followers. Term 0: not known. */
	struct data_position cutoff;
	/* Some writers do not raise the progress counter, such as proxies of release 0.2.0. Two
	 * instances at the same position may then differ. */
	bool has_uncounted_writes;
	struct data_gap gaps[PRIMARIES_GAPS_MAX]; /* the oldest first */
	uint32_t gap_count;
	/* These instances have skipped or evicted writes. They need a full sync, also after a
	 * restart.
	 */
	char damaged[PRIMARIES_FOLLOWERS_MAX + 1][COPY_ADDRESS_SIZE];
	uint32_t damaged_count;
};

struct primaries {
	uint32_t format;
	uint64_t serial;
	uint64_t forgotten_term; /* the highest term among the records that were removed */
	char coordinator[COPY_TOKEN_SIZE]; /* a token that is new each time an agent is elected */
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
void primary_record_set_follower(struct primary_record *r, const struct copy_process *copy,
				 enum follower_state state);
bool primary_record_is_damaged(const struct primary_record *r, const char *address);
/* If the list is full, the oldest address is dropped. */
void primary_record_add_damaged(struct primary_record *r, const char *address);
void primary_record_remove_damaged(struct primary_record *r, const char *address);
/* If the list is full, its two oldest gaps become one. */
void primary_record_add_gap(struct primary_record *r, struct data_gap gap);

/* <0, 0, >0: `a` is older than `b`, the same, or newer. */
int data_position_compare(struct data_position a, struct data_position b);

#endif

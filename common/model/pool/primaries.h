/* primaries.h - which copy of each server is the primary, and which replicas may have confirmed a
 * write (pools/P/primaries).
 *
 *	{"format": 1, "serial": 12, "coordinator": TOKEN, "servers": {"s0": {"term": 3,
 *	 "primary": "10.0.1.1:6379", "process": RUN_ID, "followers": {"10.0.2.1:6379": RUN_ID},
 *	 "alone": false, "intact_since": 0}}}
 *
 * The rule: unless `alone` is set, each acknowledged write is on one of the followers. Only the
 * coordinator writes the node, by compare-and-set, and each write raises `serial`.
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
	COPY_ADDRESS_SIZE = 272, /* "HOST:PORT" and a NUL */
	COPY_PROCESS_SIZE = 41,	 /* the run_id of a Redis and a NUL */
	COPY_SERVER_SIZE = 280,	 /* a server's name in the ring and a NUL */
	COPY_TOKEN_SIZE = 33,
};

/* One Redis process. After a restart the address is the same, and the process is another one. */
struct copy_process {
	char address[COPY_ADDRESS_SIZE];
	char process[COPY_PROCESS_SIZE];
};

struct primary_record {
	char server[COPY_SERVER_SIZE];
	uint64_t term; /* rises before each attempt to promote; from 1 */
	/* The last term whose primary may lack writes that were acknowledged before; 0: none. */
	uint64_t intact_since;
	struct copy_process primary;
	struct copy_process followers[PRIMARIES_FOLLOWERS_MAX];
	uint32_t follower_count;
	bool alone; /* the primary may have acknowledged writes that no follower has */
	/* The record may be older than the servers, as in a tree from a backup. Nothing is changed
	 * by it until all copies have answered. The key is "doubted", and is left out when false.
	 */
	bool is_doubted;
};

struct primaries {
	uint32_t format;
	uint64_t serial;
	char coordinator[COPY_TOKEN_SIZE]; /* differs for each time that an agent is elected */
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
/* A deep copy. What *to had is not freed. */
void primaries_copy(struct primaries *to, const struct primaries *from);
void primaries_fini(struct primaries *p);

/* NULL: no follower has this address. */
const struct copy_process *primary_record_follower(const struct primary_record *r,
						   const char *address);

#endif

/* redis_identity.h - which Redis process a connection leads to, and which history its data has.
 *
 * An address proves neither. Two addresses may lead to one process. And a connection survives
 * REPLICAOF, so its process may have been demoted, overwritten and promoted again.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a plain value without pointers.
 * Errors:    a field that INFO lacks is 0 or false.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_REDIS_IDENTITY_H
#define TWINRING_PROXY_SERVER_BASE_REDIS_IDENTITY_H

#include "common/base/slice.h"

/* The numbers are hashes of fields of INFO. */
struct redis_identity {
	uint64_t process; /* run_id */
	uint64_t history; /* master_replid */
	uint64_t former;  /* master_replid2 */
	bool has_no_former, is_master;
	bool lacks_shard_channels; /* it is Redis 6 */
};

struct redis_identity redis_identity_of(struct slice info);
/* True if the process has kept all its data since it was `was`, and is a master `now`. `now` needs
 * only the section "replication". */
bool redis_identity_has_lasted(const struct redis_identity *was, const struct redis_identity *now);

/* A point in a primary's replication stream. */
struct redis_offset {
	uint64_t history; /* as in redis_identity */
	uint64_t bytes;	  /* master_repl_offset; 0: the point is not known */
};

struct redis_offset redis_offset_of(struct slice info);
/* True if the process that gave `info` had replicated up to `offset` when it was promoted. */
bool redis_was_promoted_after(struct slice info, struct redis_offset offset);

#endif

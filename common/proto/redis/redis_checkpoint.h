/* redis_checkpoint.h - checkpoints free memory during a ring change of a storage pool. This module
 * builds their scripts.
 *
 * A key moves from its source server to its target server (redis_import.h). That leaves two things
 * behind:
 * - The source has a "kept copy", a backup of the key. The copy is needed until the key is on the
 *   target's disk and on one of the target's replicas.
 * - The target has a "record" that the key has arrived. The record keeps the key from being moved a
 *   second time, which could bring back a stale value. So the record is needed while the source may
 *   have the key or its kept copy, whether in memory or in a snapshot. It is also needed while a
 *   dump of the key may be in flight to the target.
 *
 * A checkpoint deletes the kept copies and the records. agent/move/chores/checkpoint.c takes these
 * steps:
 * 1. The targets list their records. Only these records, and their kept copies, are freed.
 * 2. The targets wait until their replicas have the keys, and save to disk. Now no crash can lose
 *    one of these keys.
 * 3. `drop`: each source deletes the kept copies of the listed keys. If the source still has a key
 *    under its real name, that key's move is not finished, so the source skips the key.
 * 4. The sources wait until their replicas have these deletes, and save to disk. Now no crash can
 *    bring one of these keys back to its source.
 * 5. `saved`: each source that never evicts sets a key that says "I have saved to disk". Before
 *    this step, even a key that a client creates at the target gets a record, because the source's
 *    snapshot might contain a stale value of that key. After this step, if the source does not have
 *    a key, its snapshot does not have the key either. So new keys need no record. A source that
 *    evicts cannot promise that, because an evicted key may still be in its snapshot.
 * 6. `free`: the targets delete the records. A dump that is still in flight could now bring back a
 *    stale value. To prevent that, each target gives its set of records a new id. Each dump carries
 *    the id that its sender knew, and the target refuses a dump with an outdated id.
 *
 * If a server refuses BGSAVE, we continue as if it had saved. deploy/doc/reference/servers.md
 * documents this limitation.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    as in redis_import.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_CHECKPOINT_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_CHECKPOINT_H

#include "common/proto/redis/redis_import.h"

/* The extra memory for each moved key, measured on Redis 7.0 with jemalloc and rounded up. */
enum {
	REDIS_RECORD_BYTES = 80, /* for its record, not counting the key's name */
	REDIS_KEPT_BYTES = 32,	 /* for the longer name of its kept copy */
};

enum {
	/* A checkpoint is due when a server uses more than this share of its maxmemory, and the
	 * checkpoint would free enough memory (see below). A large checkpoint may begin earlier. */
	CHECKPOINT_FULL_PERCENT = 95,
	/* "Enough" means that the records and the names of kept copies together take at least 1 %
	 * of maxmemory, and at least this many bytes. */
	CHECKPOINT_MIN_BYTES = 64 << 10,
};

static inline uint64_t redis_checkpoint_due_bytes(uint64_t limit_bytes)
{
	return limit_bytes / 100 > CHECKPOINT_MIN_BYTES ? limit_bytes / 100 : CHECKPOINT_MIN_BYTES;
}

enum redis_checkpoint_script {
	CHECKPOINT_DROP,  /* answers with those keys that the source does not have */
	CHECKPOINT_SAVED, /* takes no keys */
	CHECKPOINT_FREE,  /* im->records_id is the new id */
};

void redis_checkpoint_put(struct scratch *out, enum redis_checkpoint_script script,
			  const struct redis_import *im, const struct redis_texts *keys);

#endif

/* redis_checkpoint.h - the scripts with which a storage pool frees kept copies and records while
 * keys move.
 *
 * The target of a move stores a record of each key that has arrived, and the source keeps a copy of
 * it (redis_import.h). A record is needed only while the source has the key or a kept copy, in
 * memory or on disk, or while a dump of the key is in flight. A kept copy is needed until the
 * target has the key on disk, and at a replica. agent/move/chores/checkpoint.c takes these steps:
 *
 *   1. The targets list their records. Only these keys take part.
 *   2. The targets wait until their replicas have the keys, and save to disk: now no crash loses
 *      one of these keys.
 *   3. `drop`: the sources delete the kept copies of the listed keys that they no longer have.
 *   4. The sources wait until their replicas have these deletes, and save to disk: now no crash
 *      brings one of these keys back.
 *   5. `note`: a source that never evicts records that it has saved. From now on a key that it does
 *      not have needs no record, so clients that write new keys add none.
 *   6. `free`: the targets delete the records. The records get a new id, so a dump that is still in
 *      flight is refused.
 *
 * A server that refuses BGSAVE counts as saved: deploy/doc/reference/servers.md documents this
 * limitation.
 *
 * Proxies up to 0.3.0 do not send the id of a storage pool's records, so their dumps cannot be
 * refused. There must be no checkpoint while such a proxy runs.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    as in redis_import.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_CHECKPOINT_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_CHECKPOINT_H

#include "common/proto/redis/redis_import.h"

/* What Redis 7.0 with jemalloc needs for each key, rounded up. */
enum {
	REDIS_RECORD_BYTES = 80, /* for its record, besides its name */
	REDIS_KEPT_BYTES = 32,	 /* for the longer name of its kept copy */
};

enum {
	/* A checkpoint is due at the latest when a server uses this much of its maxmemory ... */
	CHECKPOINT_FULL_PERCENT = 95,
	/* ... and the records and the names of kept copies take 1 % of maxmemory, but at least this
	 * many bytes. */
	CHECKPOINT_MIN_BYTES = 64 << 10,
};

static inline uint64_t redis_checkpoint_due_bytes(uint64_t limit_bytes)
{
	return limit_bytes / 100 > CHECKPOINT_MIN_BYTES ? limit_bytes / 100 : CHECKPOINT_MIN_BYTES;
}

enum redis_checkpoint_script {
	CHECKPOINT_DROP, /* answers with those keys that the source does not have */
	CHECKPOINT_NOTE, /* takes no keys */
	CHECKPOINT_FREE, /* im->records_id is the new id */
};

void redis_checkpoint_put(struct scratch *out, enum redis_checkpoint_script script,
			  const struct redis_import *im, const struct redis_texts *keys);

#endif

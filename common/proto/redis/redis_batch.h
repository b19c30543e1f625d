/* redis_batch.h - move many keys between two Redis servers with one script for each step.
 *
 * A key moves from its source to its target in four steps (redis_import.h):
 * 1. dump: the source returns the value and the TTL.
 * 2. restore: the target stores the value, and records that the key has arrived.
 * 3. unlink: the source removes the key.
 * 4. release: the target records that the source no longer has the key.
 *
 * A batch script runs one step for each of its keys in order, exactly as the script for a single
 * key would. It returns an array with one answer for each key. An error for one key does not affect
 * the others. The script may stop early, so that it does not block the server for long. The array
 * is then shorter than the batch, and the remaining keys are untouched. A reply that is not an
 * array applies to all keys. One such reply is the error -EPOCH. It means that the request was
 * built for one stage of the ring change, but the server is in another.
 *
 * If a ring change is aborted, keys move back, so source and target swap roles. In an abort, a key
 * is called `given` if it had moved to the new server before the abort began.
 *
 * For each key, the dump step gives either the same answer as the script for a single key, or one
 * of these:
 * - a bulk string: the plain text of a short string. The restore step writes all such strings with
 *   one command.
 * - an array of one element: the key's DUMP.
 * - an array of four elements: the value, the TTL, `given`, and a suffix.
 *
 * The first two forms are used only for keys that have no TTL and are not `given`.
 *
 * The suffix in the array of four elements is one of these:
 * - "p": the value is the plain text of a short string.
 * - "i" and a number, such as "i30": the key's idle time.
 * - "f" and a number: the key's LFU counter.
 *
 * The caller chooses between the idle time and the LFU counter with redis_import.usage. The restore
 * step gives the key the same idle time or counter at the target.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    see redis_import_read().
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_BATCH_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_BATCH_H

#include "common/proto/redis/redis_import.h"

enum redis_batch_step {
	BATCH_DUMP,
	BATCH_RESTORE,
	BATCH_UNLINK,
	BATCH_RELEASE, /* answers with one number for all keys */
	BATCH_STEPS
};

/* Begin the request for `key_count` keys. The caller then appends each key as a bulk string. With
 * BATCH_RESTORE, call redis_batch_put_value() after each key. A key larger than `max_bytes` is not
 * dumped. */
void redis_batch_put_head(struct scratch *out, enum redis_batch_step step,
			  const struct redis_import *im, uint64_t max_bytes, uint32_t key_count);
/* As redis_import_read(), for one key's answer to BATCH_DUMP. */
enum redis_import_result redis_batch_read_dump(struct slice reply, struct redis_dump *dump_out);
/* Append a key's value for BATCH_RESTORE. `read_ms` is the time, on the target's clock, at which
 * the TTL was read. If `read_ms` is 0, the TTL starts when the value arrives at the target. */
void redis_batch_put_value(struct scratch *out, const struct redis_dump *dump, uint64_t read_ms);

/* Parse the reply of lua/drop_leftovers.lua. Each call of that script deletes some of the internal
 * keys that finished ring changes have left behind. The reply has the cursor and the epoch for the
 * next call. Returns false for an error reply. */
bool redis_batch_read_drop(struct slice reply, uint64_t *cursor_out, uint64_t *epoch_out);

#endif

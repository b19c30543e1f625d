/* redis_batch.h - the steps of redis_import.h for many keys in one script.
 *
 * A batch does with each of its keys exactly what the script for one key does, in their order, and
 * answers with an array of what these scripts would have answered. An error of one key stops no
 * other key. The script may stop early, so as not to block the server for long. The array is then
 * shorter than the batch, and the remaining keys are untouched. A reply that is not an array
 * applies to all keys, such as the error that the server has another epoch mark.
 *
 * The dump step has shorter answers for a key that has no TTL and is not `given` (struct
 * redis_dump): the text of a short string, or else an array with only the dump. The restore step
 * writes all such strings with one command. The dump step also has a longer answer, with a fourth
 * element. That element is "p" for the text of a short string with a TTL. If `usage` of struct
 * redis_import asks for it, the element can also be "i" and the key's idle time, or "f" and its
 * access frequency. The restore step sets that time or frequency at the target.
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

/* Begin the request for `key_count` keys. Each key follows as a bulk string, and with BATCH_RESTORE
 * its value after it. max_bytes: see redis_import_put_dump(). */
void redis_batch_put_head(struct scratch *out, enum redis_batch_step step,
			  const struct redis_import *im, uint64_t max_bytes, uint32_t key_count);
/* As redis_import_read(), for one key's answer to BATCH_DUMP. */
enum redis_import_result redis_batch_read_dump(struct slice reply, struct redis_dump *dump_out);
/* A key's value for BATCH_RESTORE. `read_ms`: as in struct redis_import. */
void redis_batch_put_value(struct scratch *out, const struct redis_dump *dump, uint64_t read_ms);

/* The answer of lua/drop_leftovers.lua: the next cursor, and an epoch. False: it is an error. */
bool redis_batch_read_drop(struct slice reply, uint64_t *cursor_out, uint64_t *epoch_out);

#endif

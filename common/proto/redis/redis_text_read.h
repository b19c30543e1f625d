/* redis_text_read.h - the dump step of redis_import.h for short strings, without a script.
 *
 * A script costs a source as much as a dozen plain commands. So a proxy reads such keys with
 * GETRANGE and PTTL, and after them the server's mark. Nobody writes at a source on the way
 * forward. So if the mark is ours, each text and its TTL belong together, as those of a dump do
 * (tests/model/transition_storage.pml, TEXT_READS). All other keys need the script.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    a key with any error does not count as a short string.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_TEXT_READ_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_TEXT_READ_H

#include "common/proto/redis/redis_import.h"

/* max_bytes: as redis_import_put_dump() takes it. A request has some keys, and then its end. */
void redis_text_read_put_key(struct scratch *out, struct slice key, uint64_t max_bytes);
void redis_text_read_put_end(struct scratch *out);

/* `replies`: all of one request. */
bool redis_text_read_has_mark(struct slice replies, const char *mark);
/* Cuts the replies for one key off. True: it is a short string, and *dump_out points into them. */
bool redis_text_read_next(struct slice *replies, uint64_t max_bytes, struct redis_dump *dump_out);

/* Could these commands have read the key, of which a script has given this dump? */
bool redis_text_read_would_do(const struct redis_dump *dump, uint64_t max_bytes);

#endif

/* redis_text_read.h - the dump step of redis_import.h for short strings, without a script.
 *
 * A script costs a source as much as a dozen plain commands. So a proxy reads such keys with
 * GETRANGE and PTTL, and then reads the server's epoch mark. Unless the transition was aborted,
 * nobody writes to a moving key at its source. So if the mark is the one that the proxy expects,
 * each text and its TTL belong together, as those of a dump do (tests/model/transition_storage.pml,
 * TEXT_READS). All other keys need the script.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    a key with any error does not count as a short string.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_TEXT_READ_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_TEXT_READ_H

#include "common/proto/redis/redis_import.h"

/* Build a request by appending one or more keys, and then the end. max_bytes: see
 * redis_import_put_dump(). */
void redis_text_read_put_key(struct scratch *out, struct slice key, uint64_t max_bytes);
void redis_text_read_put_end(struct scratch *out);

/* True if the server has this mark. `replies`: all replies to one request. */
bool redis_text_read_has_mark(struct slice replies, const char *mark);
/* Take the replies for one key from *replies. True: the key is a short string, and *dump_out points
 * into the replies. */
bool redis_text_read_next(struct slice *replies, uint64_t max_bytes, struct redis_dump *dump_out);

/* A script has returned this dump. Could the plain commands have read the key instead? */
bool redis_text_read_would_do(const struct redis_dump *dump, uint64_t max_bytes);

#endif

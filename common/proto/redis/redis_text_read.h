/* redis_text_read.h - read a short string from its old server (the source) during a ring change,
 * with plain commands instead of the dump script (redis_import.h).
 *
 * A script costs the source as much as a dozen plain commands. So a proxy reads short strings with
 * GETRANGE and PTTL. After these commands, the proxy reads the server's mark ("EPOCH.STEP"), which
 * identifies the current stage of the ring change.
 *
 * These commands are not atomic, but that is safe. Clients can write to a moving key at its source
 * only after the ring change is aborted, and an abort changes the mark. So if the mark is still the
 * one that the proxy expects, no write has come between a GETRANGE and its PTTL
 * (tests/model/transition_storage.pml, TEXT_READS).
 *
 * Keys that are not short strings need the script, and so do keys that have a flag of BLESS.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    if a command for a key fails, that key does not count as a short string.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_TEXT_READ_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_TEXT_READ_H

#include "common/proto/redis/redis_import.h"

struct text_read {
	uint64_t max_bytes; /* a longer string does not count as short */
	bool asks_bless;    /* false if the server is known to lack BLESS */
	bool lacks_bless;   /* set by redis_text_read_next() if the server says so */
};

/* To build a request, call the first function for each key, and then the second function once. */
void redis_text_read_put_key(struct scratch *out, struct slice key, const struct text_read *how);
void redis_text_read_put_end(struct scratch *out);

/* True if the server has this mark. `replies`: all replies to one request. */
bool redis_text_read_has_mark(struct slice replies, const char *mark);
/* Take the replies for one key from *replies. True: the key is a short string, and *dump_out points
 * into the replies. */
bool redis_text_read_next(struct slice *replies, struct text_read *how,
			  struct redis_dump *dump_out);

/* `dump` is what the dump script has returned for a key. True if the plain commands could have read
 * that key too. */
bool redis_text_read_would_do(const struct redis_dump *dump, uint64_t max_bytes);

#endif

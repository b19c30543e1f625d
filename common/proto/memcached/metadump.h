/* metadump.h - ask a memcached server for its keys, and read the lines of its answer.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results are plain values.
 * Errors:    metadump_read() returns false for a line that names no key.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_METADUMP_H
#define TWINRING_COMMON_PROTO_MEMCACHED_METADUMP_H

#include "common/proto/memcached/codec_mc_types.h"

/* The mode `hash` lists every key exactly once. But while the server is enlarging its hash table,
 * this mode lists nothing. Older servers support only the mode `all`. */
#define METADUMP_HASH "lru_crawler metadump hash\r\n"
#define METADUMP_ALL  "lru_crawler metadump all\r\n"

/* "key=a%20b exp=-1 la=1795258384 cas=1 fetch=no cls=1 size=67". A missing number is 0. */
struct metadump_item {
	char key[MC_KEY_MAX];
	size_t key_bytes;
	uint64_t expires_s; /* Unix time; 0: never */
	uint64_t cas;
	uint64_t size_bytes;
};

/* True if the line describes a key. All lines of the answer do, except for the last line and an
 * "OK" before the first key. */
static inline bool metadump_is_item(struct slice line)
{
	return slice_begins(line, SLICE("key="));
}

/* True if this line of `stats conns` is about a client that runs either a metadump or the command
 * `watch`. memcached shows the same state for both. To tell them apart, use `log_watchers` in
 * `stats`, which counts only the clients that run `watch`. */
static inline bool metadump_is_lister_or_watcher(struct slice line)
{
	const struct slice state = SLICE(":state conn_watch");
	return memmem(line.p, line.n, state.p, state.n) != NULL;
}

bool metadump_read(struct slice line, struct metadump_item *out);

enum metadump_end {
	METADUMP_COMPLETE,
	METADUMP_BUSY,	  /* the server is running a metadump for another client */
	METADUMP_DELAYED, /* a temporary failure: try again in a moment */
	METADUMP_REFUSED,
};

/* What the last line of the answer means. */
enum metadump_end metadump_end_of(struct slice line);

#endif

/* held_reads.h - delays ("holds") a cache hit until it is certain that the cached value is not
 * older than the client's other replies. The reads wait in a retry queue (retry/queue.h).
 *
 * A single Redis gives a client a consistent view: an MGET reads all keys at one moment, and each
 * read of a pipeline sees data at least as new as the previous read did. The cache must keep that
 * guarantee. For example, in the pipeline `GET a`, `GET b`, suppose that `b` is cached but `a` is
 * not. The cache may answer for `b` only if `b` had not changed by the time the server read `a`.
 * Likewise, if only some keys of an MGET are cached, the cached values must also have been current
 * when the server returned the other keys.
 *
 * To verify this, a held read first waits until the server has answered the client's earlier reads,
 * and has returned the uncached keys. Then the read waits for the answer to a PING on the
 * connection that carries the server's invalidations (server/tracking/report_link.h). The answer to
 * the PING proves that all earlier invalidations have arrived. If the cache entry still exists
 * after the PING, it has not been invalidated, and the client gets the cached value.
 *
 * If the entry is gone, the read is *released*: it goes to the server. The server may have answered
 * the client's later reads already, and those replies could be older than the reply to the released
 * read. So the proxy keeps the later reads and their replies in the same queue. When the proxy
 * releases a read, it discards those replies, and sends the later reads again. There is one queue
 * for each client and server.
 *
 * memcached does not guarantee a consistent view of several keys, so its cached values need no such
 * check. A memcached read waits here only if it is partly cached, while the server supplies the
 * other keys.
 *
 * Threads:   the worker's own.
 * Ownership: a retry queue holds the requests.
 * Errors:    if invalidations are late or lost, the server answers the read. If the request for the
 *            uncached keys fails, so does the client's request.
 */
#ifndef TWINRING_PROXY_CACHE_HELD_READS_H
#define TWINRING_PROXY_CACHE_HELD_READS_H

#include "proxy/cache/cache_table.h"
#include "proxy/cache/partial_read.h"

/* The server for which reads are held. The struct must stay valid until
 * held_reads_release_all(). */
struct held_server {
	const struct cache_table *table;
	struct dest *dest;
	struct report_link *link; /* the connection for invalidations; NULL for memcached */
};

/* The cache entries that answer one read, or a part of it. */
struct cached_part {
	const struct entry_name *entries;
	uint32_t count;
	uint64_t bytes; /* the total size of their replies */
	/* The number of the PING that must be answered before the entries are used. */
	uint64_t ping;
};

/* True if the client with the id `lane` has held reads for the server. To keep the order, the
 * caller must then either hold the client's next read too, or call held_reads_release(). */
bool held_reads_exist(const struct held_server *s, uint32_t lane);

/* Handle a read that uses no cached value: send it to the server, and hold the reply until the
 * client's earlier held reads are answered. */
void held_read_ask(const struct held_server *s, struct request *req);
/* Hold a read that the cache answers completely, with `reply`. Only for Redis. Call it if the
 * client has held reads, or if part->ping is not answered yet. */
void held_read_add(const struct held_server *s, struct request *req, const struct cached_part *part,
		   const struct cached_reply *reply);
/* Hold a read that the cache answers in part, and ask the server for the keys that are not cached.
 * Takes over the memory of `split`. */
void held_read_ask_rest(const struct held_server *s, struct request *req,
			const struct cached_part *part, struct partial_read *split);

/* Sends the client's held reads to the server. Call it before sending a request that must run after
 * those reads. */
void held_reads_release(const struct held_server *s, uint32_t lane);
/* Sends the held reads of all clients to the servers of this table. */
void held_reads_release_all(const struct cache_table *table);

#endif

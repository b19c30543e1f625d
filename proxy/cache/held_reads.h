/* held_reads.h - the retry policy for reads whose cached part must be delayed.
 *
 * A single Redis shows a client each write atomically: an MGET reads all keys at one moment, and no
 * read of a pipeline is older than the one before it. A cached value keeps that rule if it was
 * still current when the server answered the client's earlier reads, and the rest of the same MGET.
 * So the value waits for those replies, and then for a PING on the link for reports. If its entry
 * is still there after that, no report has come for it, and the client gets it.
 *
 * If the entry has gone, the server is asked. Its new reply may be newer than those to the client's
 * later reads. So these wait in the same queue, one for each client and server, and are asked
 * again.
 *
 * memcached has no such rule. There only a read of many keys waits here, for its other keys.
 *
 * Threads:   the worker's own.
 * Ownership: a retry queue holds the requests.
 * Errors:    if the reports are late or lost, the server answers. If the request for the other keys
 *            fails, so does the client's.
 */
#ifndef TWINRING_PROXY_CACHE_HELD_READS_H
#define TWINRING_PROXY_CACHE_HELD_READS_H

#include "proxy/cache/cache_table.h"
#include "proxy/cache/partial_read.h"

/* Where reads are held. It must stay until held_reads_release_all(). */
struct held_server {
	const struct cache_table *table;
	struct dest *dest;
	struct report_link *link; /* NULL: memcached */
};

/* The cached data for one read. */
struct cached_part {
	const struct entry_name *entries;
	uint32_t count;
	uint64_t bytes; /* of their replies */
	uint64_t ping;	/* must be answered before the client gets them */
};

/* True: each further read of this client for the server must be held, or release the others. */
bool held_reads_exist(const struct held_server *s, uint32_t lane);

/* The server answers all of the read. */
void held_read_ask(const struct held_server *s, struct request *req);
/* The cache answers all of it, with `reply`. For Redis, if the client has held reads, or if
 * part->ping is not answered yet. */
void held_read_add(const struct held_server *s, struct request *req, const struct cached_part *part,
		   const struct cached_reply *reply);
/* Ask the server for the keys that are not cached. Takes over the memory of `split`. */
void held_read_ask_rest(const struct held_server *s, struct request *req,
			const struct cached_part *part, struct partial_read *split);

/* Sends the held reads of the client to the server, since its next request must come after them. */
void held_reads_release(const struct held_server *s, uint32_t lane);
/* Sends those of all clients for the servers of this table. */
void held_reads_release_all(const struct cache_table *table);

#endif

/* waiting_reads.h - while the cache fetches the reply to a read, identical reads from clients wait
 * here. All of them then share that reply.
 *
 * To *release* a waiting read is to end its wait, and send it to its server instead. `lane` is the
 * id of a client.
 *
 * Threads:   the worker's own.
 * Ownership: a waiting read keeps a reference to its request until it is answered or released.
 * Errors:    a read that cannot get the shared reply is released.
 */
#ifndef TWINRING_PROXY_CACHE_WAITING_READS_H
#define TWINRING_PROXY_CACHE_WAITING_READS_H

#include "proxy/cache/cached_read.h"
#include "proxy/cache/turn_budget.h"
#include "proxy/server/destination.h"

enum { WAITING_LISTS = 128 };

TAILQ_HEAD(read_queue, waiting_read);

/* All waiting reads of a worker, in lists that are indexed by a hash of the client's id. */
struct waiting_reads {
	struct read_queue by_client[WAITING_LISTS];
	/* Limits on the bytes that each client gets from shared replies and from cache hits. */
	struct turn_budgets budgets;
	const struct request *leaving; /* the read that is being released right now, or NULL */
};

/* The reads that wait for one reply. */
struct read_group {
	struct waiting_reads *all;
	const struct server_pool *pool;
	struct dest *dest;
	struct read_queue reads;
};

void waiting_reads_init(struct waiting_reads *all);
/* Sends `req` to the server `d` after its wait, and frees the copy of its bytes that
 * request_keep_bytes() made. */
void kept_read_send(struct dest *d, struct request *req);
/* True if the client `lane` has waiting reads for `d` outside the group `except`, which may be
 * NULL. Use it only for Redis, where a client waits in at most one group per server. With memcached
 * a client may wait in several, and this function looks only at the first. */
bool waiting_reads_exist(const struct waiting_reads *all, const struct dest *d, uint32_t lane,
			 const struct read_group *except);
/* Sends the waiting reads of the client `lane` to `d`. Call it before sending a request that must
 * run after those reads. */
void waiting_reads_release(struct waiting_reads *all, const struct dest *d, uint32_t lane);
/* Releases all reads that wait for a server of this pool. */
void waiting_reads_release_pool(struct waiting_reads *all, const struct server_pool *pool);

/* Lets `req` wait in the group. `is_first` means that this read has caused the fetch, and so does
 * not count as a cache hit. */
void read_group_add(struct read_group *g, struct request *req, bool is_first);
/* memcached: if the fetch has won the lease of a stale item (stale_items.h), answer the group's
 * first `mg` with that lease. Returns false if the group has no `mg`. */
bool read_group_give_lease(struct read_group *g, const struct cached_reply *reply,
			   const struct answer *fetched);
/* Each of these three functions empties the group:
 * - read_group_answer() gives each read the fetched reply.
 * - read_group_release() releases the reads.
 * - read_group_fail() is for a failed fetch. It releases the reads that may still succeed, and
 *   fails the others. */
void read_group_answer(struct read_group *g, const struct cached_reply *reply,
		       const struct answer *fetched);
void read_group_release(struct read_group *g);
void read_group_fail(struct read_group *g, const struct answer *failure);

#endif

/* waiting_reads.h - clients' reads that wait for the reply to an equal read, which the cache is
 * fetching.
 *
 * Threads:   the worker's own.
 * Ownership: a waiting read holds its request, as a connection would.
 * Errors:    a read that cannot get the shared reply goes to its server after all.
 */
#ifndef TWINRING_PROXY_CACHE_WAITING_READS_H
#define TWINRING_PROXY_CACHE_WAITING_READS_H

#include "proxy/cache/cached_read.h"
#include "proxy/cache/turn_budget.h"
#include "proxy/server/destination.h"

enum { WAITING_LISTS = 128 };

TAILQ_HEAD(read_queue, waiting_read);

/* All waiting reads of a worker, by their clients. */
struct waiting_reads {
	struct read_queue by_client[WAITING_LISTS];
	struct turn_budgets budgets;   /* for these reads, and for cache hits */
	const struct request *leaving; /* the read that is just being sent to its server; or NULL */
};

/* The reads that wait for one reply. */
struct read_group {
	struct waiting_reads *all;
	const struct server_pool *pool;
	struct dest *dest;
	struct read_queue reads;
};

void waiting_reads_init(struct waiting_reads *all);
/* Sends a read whose bytes were kept with request_keep_bytes(). */
void kept_read_send(struct dest *d, struct request *req);
/* True if the client `lane` has waiting reads for `d` outside the group `except`, which may be
 * NULL. Only for Redis, where all such reads of a client are in one group. */
bool waiting_reads_exist(const struct waiting_reads *all, const struct dest *d, uint32_t lane,
			 const struct read_group *except);
/* Sends the waiting reads of the client `lane` to `d`, because the client's next request must run
 * after them. */
void waiting_reads_release(struct waiting_reads *all, const struct dest *d, uint32_t lane);
/* Sends all reads for the servers of this pool. */
void waiting_reads_release_pool(struct waiting_reads *all, const struct server_pool *pool);

/* `is_first`: this read causes the fetch, so it does not count as a hit. */
void read_group_add(struct read_group *g, struct request *req, bool is_first);
/* memcached: give the lease of a stale item (stale_items.h) to the group's first `mg`. Returns
 * false if there is none. */
bool read_group_give_lease(struct read_group *g, const struct cached_reply *reply,
			   const struct answer *fetched);
/* Each of these three empties the group. */
void read_group_answer(struct read_group *g, const struct cached_reply *reply,
		       const struct answer *fetched);
void read_group_release(struct read_group *g);
void read_group_fail(struct read_group *g, const struct answer *failure);

#endif

/* cache_table.h - one worker's cache entries for one pool, within that worker's share of the
 * memory.
 *
 * Each entry is in one of two queues, *new* or *proven*, and starts in the new queue. When the
 * memory is full, the table examines the oldest entry of the new queue. (If there are few new
 * entries, it uses the proven queue instead.) If that entry has had a hit, it gets a second chance:
 * it moves to the end of the proven queue. Otherwise it is evicted.
 *
 * Threads:   the worker's own.
 * Ownership: the table owns its entries. If an entry is dropped after its fetch has sent the read,
 *            the fetch continues without the entry.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_CACHE_CACHE_TABLE_H
#define TWINRING_PROXY_CACHE_CACHE_TABLE_H

#include "proxy/cache/admission.h"
#include "proxy/cache/field_ttls.h"
#include "proxy/cache/waiting_reads.h"
#include "proxy/server/tracking/tracker.h"

struct cache_entry {
	struct cache_entry *next; /* the next entry in the same hash bucket */
	uint64_t hash;
	/* The sum of the key's write stamps, read before the fetch. A write stamp is a counter that
	 * changes when a write goes through this proxy (shared/write_stamps.h). If the sum changes,
	 * the entry is stale. */
	uint64_t stamp;
	uint64_t until_us; /* the reply may be served before this time */
	/* Redis: suppose that somebody writes key A and then key B. This entry may be filled with
	 * the new value of B, while another entry still has the old A, because the invalidation of
	 * A is in flight. A client that has read the new B must not get the stale A.
	 *
	 * The proxy sends numbered PINGs on the connection that carries invalidations. `ping` is
	 * the number of the first PING sent after this entry's reply arrived. Once that PING is
	 * answered, the invalidations of all earlier writes have arrived. */
	uint64_t ping;
	struct cached_read read;   /* its key and arguments are stored in `texts` */
	struct cached_reply reply; /* owns its bytes, which are NULL until the fetch is done */
	bool is_used;		   /* the entry has had a hit since its last second chance */
	bool was_used;		   /* the entry has had a hit since it was fetched */
	bool is_proven;		   /* the entry has had a second chance */
	uint32_t serial;	   /* tells this entry from a later one for the same read */
	struct cache_fetch *fetch; /* the fetch in progress, or NULL */
	struct cache_table *table;
	TAILQ_ENTRY(cache_entry) by_age;
	struct tracked_key tracked; /* Redis: receives the invalidations of the key */
	char texts[];
};

/* Refers to an entry without a pointer, because the entry may be dropped at any time. */
struct entry_name {
	uint64_t hash;
	uint32_t serial;
};

/* The state of a request that fetches an entry's reply from the server (cache_fetch.h). */
struct cache_fetch {
	struct read_group waiting;
	/* NULL if the entry was dropped. The reply is then not cached, but the waiting reads get
	 * it. */
	struct cache_entry *entry;
	uint64_t began_us;
	uint32_t lane;
	bool is_sent; /* the read has been sent; until then the fetch waits for tracking */
	/* The pending request for the TTLs of hash fields, or NULL. */
	struct ttl_question *fields;
	/* True if the request for the TTLs (HPTTL) has reported a hash field as missing. But HPTTL
	 * also reports a field as missing during the last millisecond before it expires. The read
	 * that follows may still return that field's value, which must not be cached. So if this
	 * flag is set, only a miss is cached. */
	bool expects_miss;
	struct io_timer timer;
	size_t key_bytes;
	char key[];
};

struct cache_table {
	struct core *core;
	const struct server_pool *pool;
	uint64_t *metrics; /* this worker's metrics for the pool */
	struct read_admission admission;
	struct cache_entry **buckets;
	size_t mask;
	TAILQ_HEAD(, cache_entry) by_age[2]; /* two eviction queues: new and proven entries */
	uint64_t counts[2];
	uint64_t bytes, max_bytes;
	uint32_t last_serial;
};

void cache_table_init(struct cache_table *t, struct core *core, const struct server_pool *pool,
		      uint64_t max_bytes);
void cache_table_fini(struct cache_table *t);
/* Drops expired entries. Call it once a second. */
void cache_table_sweep(struct cache_table *t);

struct cache_entry *cache_table_find(const struct cache_table *t, uint64_t hash,
				     const struct cached_read *read);
/* True if the entry is still there, and has not expired. */
bool cache_table_has(const struct cache_table *t, struct entry_name name);
/* Adds an entry that has no reply yet. Returns NULL if it would be too large. */
struct cache_entry *cache_table_add(struct cache_table *t, uint64_t hash,
				    const struct cached_read *read);
/* Copies the reply into the entry. Drops the entry if the reply is too large. */
void cache_entry_fill(struct cache_entry *e, const struct cached_reply *reply);
void cache_entry_drop(struct cache_entry *e);
/* Drops an entry whose reply cannot be cached, and keeps the cache from fetching that read again
 * soon (admission.h). */
void cache_entry_reject(struct cache_entry *e);
/* Drops an entry whose key may have changed. */
void cache_entry_invalidate(struct cache_entry *e);

#endif

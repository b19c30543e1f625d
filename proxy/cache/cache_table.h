/* cache_table.h - one worker's entries for one pool, within its share of the memory.
 *
 * When the memory is full, new entries that have had no hit are evicted first. The others are
 * evicted only while few entries are new, and each hit gives them a second chance.
 *
 * Threads:   the worker's own.
 * Ownership: the table owns its entries. A fetch whose request has left outlives its entry.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_CACHE_CACHE_TABLE_H
#define TWINRING_PROXY_CACHE_CACHE_TABLE_H

#include "proxy/cache/admission.h"
#include "proxy/cache/field_ttls.h"
#include "proxy/cache/waiting_reads.h"
#include "proxy/server/tracking/tracker.h"

struct cache_entry {
	struct cache_entry *next; /* in its bucket */
	uint64_t hash;
	uint64_t stamp;	   /* the sum of its write stamps before it was fetched */
	uint64_t until_us; /* the reply may be served before this time */
	/* Redis: the reply may be newer than the other entries until this PING is answered. */
	uint64_t ping;
	struct cached_read read;   /* its texts are stored after this struct */
	struct cached_reply reply; /* owns its bytes; NULL: there is none yet */
	bool is_used;		   /* in this round */
	bool was_used;		   /* since it was fetched */
	bool is_proven;		   /* it has survived an eviction round */
	uint32_t serial;	   /* distinguishes it from a later entry for the same read */
	struct cache_fetch *fetch; /* in flight; or NULL */
	struct cache_table *table;
	TAILQ_ENTRY(cache_entry) by_age;
	struct tracked_key tracked; /* Redis */
	char texts[];
};

/* Identifies an entry that may be dropped meanwhile. */
struct entry_name {
	uint64_t hash;
	uint32_t serial;
};

/* Fetches the reply of an entry: cache_fetch.h. */
struct cache_fetch {
	struct read_group waiting;
	/* NULL: it was dropped, and only the waiting reads get the reply. */
	struct cache_entry *entry;
	uint64_t began_us;
	uint32_t lane;
	bool is_sent;		     /* else it waits until the server tracks the key */
	struct ttl_question *fields; /* in flight; or NULL */
	bool expects_miss;	     /* any other reply is not kept */
	struct io_timer timer;
	size_t key_bytes;
	char key[];
};

struct cache_table {
	struct core *core;
	const struct server_pool *pool;
	uint64_t *metrics; /* this worker's, of that pool */
	struct read_admission admission;
	struct cache_entry **buckets;
	size_t mask;
	TAILQ_HEAD(, cache_entry) by_age[2]; /* by cache_entry.is_proven */
	uint64_t counts[2];
	uint64_t bytes, max_bytes;
	uint32_t last_serial;
};

void cache_table_init(struct cache_table *t, struct core *core, const struct server_pool *pool,
		      uint64_t max_bytes);
void cache_table_fini(struct cache_table *t);
/* Once a second: drops entries that are too old. */
void cache_table_sweep(struct cache_table *t);

struct cache_entry *cache_table_find(const struct cache_table *t, uint64_t hash,
				     const struct cached_read *read);
/* True if the entry is still there, and has not expired. */
bool cache_table_has(const struct cache_table *t, struct entry_name name);
/* An entry without a reply. NULL: it is too large. */
struct cache_entry *cache_table_add(struct cache_table *t, uint64_t hash,
				    const struct cached_read *read);
/* Copies the reply, or drops the entry if that is too large. */
void cache_entry_fill(struct cache_entry *e, const struct cached_reply *reply);
void cache_entry_drop(struct cache_entry *e);
/* Drops an entry whose reply cannot be kept. Its read is not fetched again soon. */
void cache_entry_reject(struct cache_entry *e);
/* Drops an entry whose key may have changed. */
void cache_entry_invalidate(struct cache_entry *e);

#endif

#include "proxy/cache/cache_table.h"

enum {
	/* The buckets and the admission table each take up to 1/32 of the memory. */
	INDEX_SHARE = 32,
	INDEX_MAX_BYTES = 16 << 20,
	LARGEST_SHARE = 4, /* one entry may take up to 1/4 of the memory */
	MALLOC_BYTES = 16, /* the allocator's average overhead for a block */
	/* While there is more than one new entry for every 8 proven ones, evict new entries. */
	NEW_SHARE = 8,
	/* One sweep drops at most this many entries from each queue, so that it does not delay
	 * requests. */
	SWEPT_MAX = 20000,
};

static void add_bytes(struct cache_table *t, uint64_t bytes)
{
	t->bytes += bytes;
	metric_add(&t->metrics[POOL_local_cache_bytes], bytes);
}

static void remove_bytes(struct cache_table *t, uint64_t bytes)
{
	t->bytes -= bytes;
	metric_sub(&t->metrics[POOL_local_cache_bytes], bytes);
}

static void join_queue(struct cache_entry *e)
{
	TAILQ_INSERT_TAIL(&e->table->by_age[e->is_proven], e, by_age);
	e->table->counts[e->is_proven]++;
}

static void leave_queue(struct cache_entry *e)
{
	TAILQ_REMOVE(&e->table->by_age[e->is_proven], e, by_age);
	e->table->counts[e->is_proven]--;
}

/* Returns the next candidate for eviction, or NULL if the table is empty. */
static struct cache_entry *next_to_go(const struct cache_table *t)
{
	return TAILQ_FIRST(&t->by_age[t->counts[false] * NEW_SHARE <= t->counts[true]]);
}

static size_t entry_bytes(const struct cache_table *t, const struct cached_read *read)
{
	const size_t tracked =
	    t->pool->spec->protocol == PROTOCOL_REDIS ? TRACKED_KEY_BYTES + read->key.n : 0;
	return sizeof(struct cache_entry) + read->key.n + read->arguments.n + 2 * MALLOC_BYTES +
	       tracked;
}

void cache_table_init(struct cache_table *t, struct core *core, const struct server_pool *pool,
		      uint64_t max_bytes)
{
	size_t index_bytes = INDEX_MAX_BYTES;
	while (index_bytes > sizeof(*t->buckets) && index_bytes > max_bytes / INDEX_SHARE)
		index_bytes /= 2;
	*t = (struct cache_table){ .core = core,
				   .pool = pool,
				   .metrics = pool->stats->slots[core->index].m,
				   .buckets = xcalloc(1, index_bytes),
				   .mask = index_bytes / sizeof(*t->buckets) - 1,
				   .max_bytes = max_bytes };
	TAILQ_INIT(&t->by_age[false]);
	TAILQ_INIT(&t->by_age[true]);
	admission_init(&t->admission, index_bytes,
		       pool->spec->local_cache.max_age_ms * UINT64_C(500));
	add_bytes(t, 2 * index_bytes);
}

void cache_table_fini(struct cache_table *t)
{
	for (struct cache_entry *e; (e = next_to_go(t));) cache_entry_drop(e);
	remove_bytes(t, t->bytes);
	admission_fini(&t->admission);
	free(t->buckets);
}

struct cache_entry *cache_table_find(const struct cache_table *t, uint64_t hash,
				     const struct cached_read *read)
{
	for (struct cache_entry *e = t->buckets[hash & t->mask]; e; e = e->next)
		if (e->hash == hash && e->read.info == read->info &&
		    e->read.dialect == read->dialect && slice_eq(e->read.key, read->key) &&
		    slice_eq(e->read.arguments, read->arguments))
			return e;
	return NULL;
}

bool cache_table_has(const struct cache_table *t, struct entry_name name)
{
	for (const struct cache_entry *e = t->buckets[name.hash & t->mask]; e; e = e->next)
		if (e->hash == name.hash && e->serial == name.serial)
			return core_now(t->core) < e->until_us;
	return false;
}

static void abandon_fetch(struct cache_fetch *f)
{
	f->entry = NULL;
	if (f->is_sent) return;
	if (f->fields) field_ttls_cancel(f->fields);
	io_timer_stop(&f->timer);
	read_group_release(&f->waiting);
	free(f);
}

void cache_entry_drop(struct cache_entry *e)
{
	struct cache_table *t = e->table;
	struct cache_entry **link = &t->buckets[e->hash & t->mask];
	while (*link != e) link = &(*link)->next;
	*link = e->next;
	leave_queue(e);
	tracked_key_forget(&e->tracked);
	remove_bytes(t, entry_bytes(t, &e->read) + e->reply.bytes.n);
	metric_sub(&t->metrics[POOL_local_cache_keys], 1);
	/* If the entry has had a hit, admit the same read to the cache again as soon as it
	 * recurs. */
	if (e->was_used) admission_favour(&t->admission, e->hash, core_now(t->core));
	if (e->fetch) abandon_fetch(e->fetch);
	free((char *)e->reply.bytes.p);
	free(e);
}

void cache_entry_reject(struct cache_entry *e)
{
	admission_postpone(&e->table->admission, e->hash, core_now(e->table->core));
	e->was_used = false;
	cache_entry_drop(e);
}

void cache_entry_invalidate(struct cache_entry *e)
{
	metric_add(&e->table->metrics[POOL_local_cache_invalidations], 1);
	cache_entry_drop(e);
}

/* Evict entries until `bytes` more fit, and add them to the table's size. The caller must keep the
 * entry that needs the space out of the eviction queues, or that entry could be evicted too. */
static void make_room(struct cache_table *t, size_t bytes)
{
	for (struct cache_entry *e; t->bytes + bytes > t->max_bytes && (e = next_to_go(t));) {
		if (e->is_used) {
			leave_queue(e);
			e->is_used = false;
			e->is_proven = true;
			join_queue(e);
		} else {
			metric_add(&t->metrics[POOL_local_cache_evictions], 1);
			cache_entry_drop(e);
		}
	}
	add_bytes(t, bytes);
}

struct cache_entry *cache_table_add(struct cache_table *t, uint64_t hash,
				    const struct cached_read *read)
{
	if (entry_bytes(t, read) > t->max_bytes / LARGEST_SHARE) return NULL;
	make_room(t, entry_bytes(t, read));
	struct cache_entry *e = xmalloc(sizeof(*e) + read->key.n + read->arguments.n);
	*e = (struct cache_entry){
		.next = t->buckets[hash & t->mask], .hash = hash, .read = *read, .table = t
	};
	e->serial = ++t->last_serial;
	e->read.key.p = memcpy(e->texts, read->key.p, read->key.n);
	e->read.arguments.p = memcpy(e->texts + read->key.n, read->arguments.p, read->arguments.n);
	t->buckets[hash & t->mask] = e;
	join_queue(e);
	metric_add(&t->metrics[POOL_local_cache_keys], 1);
	return e;
}

void cache_entry_fill(struct cache_entry *e, const struct cached_reply *reply)
{
	struct cache_table *t = e->table;
	if (reply->bytes.n > t->max_bytes / LARGEST_SHARE) {
		cache_entry_reject(e);
		return;
	}
	leave_queue(e);
	make_room(t, reply->bytes.n);
	join_queue(e);
	e->reply = *reply;
	e->reply.bytes.p = memcpy(xmalloc(reply->bytes.n), reply->bytes.p, reply->bytes.n);
}

static void sweep_queue(struct cache_table *t, bool is_proven)
{
	for (uint32_t i = 0; i < SWEPT_MAX; i++) {
		struct cache_entry *e = TAILQ_FIRST(&t->by_age[is_proven]);
		if (!e || e->fetch || e->until_us > core_now(t->core)) return;
		cache_entry_drop(e);
	}
}

void cache_table_sweep(struct cache_table *t)
{
	sweep_queue(t, false);
	sweep_queue(t, true);
}

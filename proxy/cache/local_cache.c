#include "proxy/cache/local_cache.h"

#include "proxy/cache/cache_fetch.h"
#include "proxy/cache/partial_read.h"
#include "proxy/cache/stale_items.h"
#include "proxy/server/backlog.h"
#include "proxy/server/open_writes.h"
#include "proxy/shared/flush_times.h"
#include "proxy/shared/write_stamps.h"

enum {
	KEPT_BYTES = 65536,
	FETCHES_PER_READ = 32, /* of many keys; each fetch takes a place in the server's queue */
};

struct server_cache {
	struct dest_cache base; /* must be first */
	struct pool_cache *cache;
	struct dest *dest;
	/* Redis */
	struct report_link *link;
	uint64_t script_stamp; /* the reports up to this value of the server's stamp are in ... */
	uint64_t script_ping;  /* ... when this PING is answered */
};

struct pool_cache {
	struct pool_cache *next;
	struct local_caches *all;
	struct cache_table table;
	struct scratch room; /* for a reply */
	struct server_cache servers[];
};

/* One read on its way through the cache. */
struct cache_visit {
	struct server_cache *server;
	struct cached_read read;
	uint32_t lane;
	uint32_t fetch_count; /* that it has begun */
};

/* --- may the cache answer? ----------------------------------------------------------------- */

static bool is_in_force(const struct pool_cache *cache)
{
	const struct snapshot_progress *progress = cache->all->progress;
	return __atomic_load_n(&progress->newest, __ATOMIC_ACQUIRE) == cache->all->serial &&
	       __atomic_load_n(&progress->drained, __ATOMIC_ACQUIRE) >= cache->table.pool->serial;
}

/* `keeps_dest` marks the questions of blocking commands. A backlog has writes without a stamp. */
static bool may_take(const struct server_cache *s, const struct request *req)
{
	const struct dest *d = s->dest;
	struct core *core = d->core;
	if (req->view != core->view || req->via.kind != LANE_SHARED || req->keeps_dest ||
	    req->unheard_bytes > 0 || req->sent_buf || !req->key.p)
		return false;
	if (d->state != DEST_READY || (core->backlogs.all && backlog_exists(d, req))) return false;
	return is_in_force(s->cache) && !s->cache->all->is_watching(core, req->lane);
}

/* A script may write any key. Its reports come before the answer to a PING that follows it. */
static bool has_all_reports(struct server_cache *s)
{
	struct report_link *l = s->link;
	if (!report_link_use(l) || !report_link_is_fresh(l) || l->pong_count < s->script_ping)
		return false;
	const uint64_t stamp = stamp_read(stamp_of_server(s->dest->id));
	if (stamp == s->script_stamp) return true;
	if (stamp_is_at_rest(stamp)) {
		s->script_stamp = stamp;
		s->script_ping = report_link_ping(l);
	}
	return false;
}

static bool server_is_fit(struct server_cache *s)
{
	if (s->link) return has_all_reports(s);
	dest_ask_meta(s->dest);
	return s->dest->meta == DEST_META_KNOWN;
}

static uint64_t stamps_of(const struct server_cache *s, uint64_t key_hash)
{
	const uint64_t flushes = s->link ? 0 : stamp_read(stamp_of_server(s->dest->id));
	return stamp_read(stamp_of_key(key_hash)) + stamp_read(STAMP_OF_ALL) + flushes;
}

/* --- a read -------------------------------------------------------------------------------- */

/* The server counts, because a ring may choose it by chance. */
static uint64_t hash_of(const struct cache_visit *v, uint64_t key_hash)
{
	const uint64_t kind =
	    v->server->dest->id << 20 | (uint64_t)v->read.info->id << 2 | v->read.dialect;
	const uint64_t arguments = v->read.arguments.n > 0 ? stamp_hash(v->read.arguments) : 0;
	return key_hash + (kind + arguments) * UINT64_C(0x9e3779b97f4a7c15);
}

/* A valid entry, which has its reply or is fetching it. NULL: the server must answer. */
static struct cache_entry *find_or_fetch(struct cache_visit *v)
{
	struct server_cache *s = v->server;
	struct cache_table *t = &s->cache->table;
	const struct local_caches *all = s->cache->all;
	const uint64_t key_hash = stamp_hash(v->read.key), hash = hash_of(v, key_hash);
	const uint64_t now_us = core_now(t->core);
	struct cache_entry *e = cache_table_find(t, hash, &v->read);
	if (e && e->stamp != stamps_of(s, key_hash)) {
		cache_entry_invalidate(e);
	} else if (e && now_us >= e->until_us) {
		cache_entry_drop(e);
	} else if (e) {
		e->is_used = e->was_used = true;
		const bool has_room =
		    turn_budget_take(&all->waiting->budgets, v->lane, now_us, e->reply.bytes.n);
		return has_room && server_is_fit(s) ? e : NULL;
	}
	if (!admission_count(&t->admission, hash, now_us)) return NULL;
	const uint64_t stamp = stamps_of(s, key_hash);
	if (!stamp_is_at_rest(stamp) || v->fetch_count == FETCHES_PER_READ || !server_is_fit(s)) {
		admission_favour(&t->admission, hash, now_us);
		return NULL;
	}
	if (!s->link && stale_item_check(s->dest, v->lane, v->read.key, key_hash)) return NULL;
	const uint64_t until_us =
	    s->link ? UINT64_MAX : flush_times_limit_us(stamp_of_server(s->dest->id), now_us);
	e = now_us < until_us ? cache_table_add(t, hash, &v->read) : NULL;
	if (!e) return NULL;
	e->stamp = stamp;
	e->until_us = until_us;
	v->fetch_count++;
	cache_fetch_begin(e, s->dest, v->lane, all->waiting, s->link ? all->trackers : NULL);
	return e;
}

/* Counts a hit or a miss. */
static const struct cached_reply *reply_of(const struct pool_cache *cache,
					   const struct cache_entry *e)
{
	uint64_t *metrics = cache->table.metrics;
	if (!e || e->fetch) {
		metric_add(&metrics[POOL_local_cache_misses], 1);
		return NULL;
	}
	metric_add(&metrics[POOL_local_cache_hits], 1);
	metric_add(&metrics[POOL_local_cache_saved_bytes], e->reply.bytes.n);
	return &e->reply;
}

static const struct cached_reply *look_up_one_of_many(void *ctx, struct slice key)
{
	struct cache_visit *v = ctx;
	v->read.key = key;
	if (!local_cache_covers(&v->server->cache->table.pool->spec->local_cache, key)) return NULL;
	return reply_of(v->server->cache, find_or_fetch(v));
}

static bool take_read(struct dest_cache *base, struct request *req)
{
	struct server_cache *s = (struct server_cache *)base;
	struct pool_cache *cache = s->cache;
	struct core *core = cache->table.core;
	const struct pool_spec *spec = cache->table.pool->spec;
	const enum protocol protocol = spec->protocol;
	struct cache_visit v = { .server = s,
				 .read = { .key = req->key, .dialect = req->via.dialect },
				 .lane = req->lane };
	const enum read_form form =
	    cached_read_form(protocol, req->info, req->head, req->key_count, &v.read);
	if (form == READ_UNCACHED) return false;
	const bool is_covered = form == READ_OF_ONE_KEY
				    ? local_cache_covers(&spec->local_cache, req->key)
				    : partial_read_is_covered(spec, req);
	if (!is_covered) return false;

	/* A replica may lack a write that the cache has shown already. */
	req->prefers_primary = true;
	if (!may_take(s, req)) return false;
	if (form == READ_OF_MANY_KEYS)
		return partial_read_take(s->dest, req, look_up_one_of_many, &v);
	struct cache_entry *e = find_or_fetch(&v);
	if (e && e->fetch) {
		read_group_add(&e->fetch->waiting, req, v.fetch_count > 0);
		return true;
	}
	const struct cached_reply *reply = reply_of(cache, e);
	if (!reply) return false;
	request_say_later(core, req, reply->kind,
			  cached_read_answer(protocol, req->info, req->head, reply, core_now(core),
					     &cache->room));
	req->said_hits = reply->hits;
	return true;
}

static void keep_order(struct dest_cache *base, const struct request *req)
{
	const struct server_cache *s = (struct server_cache *)base;
	if (request_may_write(req, s->cache->table.pool->spec->protocol))
		waiting_reads_release(s->cache->all->waiting, s->dest, req->lane);
}

/* --- the caches of a worker ---------------------------------------------------------------- */

static void cache_new(struct local_caches *all, const struct snapshot_view *view,
		      const struct server_pool *pool)
{
	const struct pool_spec *spec = pool->spec;
	struct pool_cache *cache =
	    xcalloc(1, sizeof(*cache) + spec->server_count * sizeof(cache->servers[0]));
	if (!all->waiting) {
		all->waiting = xmalloc(sizeof(*all->waiting));
		waiting_reads_init(all->waiting);
	}
	cache->all = all;
	cache->next = all->pools;
	all->pools = cache;
	cache_table_init(&cache->table, view->core, pool,
			 spec->local_cache.memory_bytes / all->threads);
	for (uint32_t i = 0; i < spec->server_count; i++) {
		struct dest *d = view->dests[pool->dest_base + i];
		struct server_cache *s = &cache->servers[i];
		*s = (struct server_cache){ .base = { take_read, keep_order },
					    .cache = cache,
					    .dest = d };
		if (spec->protocol == PROTOCOL_REDIS) s->link = trackers_link(all->trackers, d);
		d->cache = &s->base;
	}
}

static void cache_free(struct pool_cache **link)
{
	struct pool_cache *cache = *link;
	*link = cache->next;
	for (uint32_t i = 0; i < cache->table.pool->spec->server_count; i++)
		cache->servers[i].dest->cache = NULL;
	waiting_reads_release_pool(cache->all->waiting, cache->table.pool);
	cache_table_fini(&cache->table);
	scratch_fini(&cache->room);
	free(cache);
}

void local_caches_adopt(struct local_caches *all, struct snapshot_view *view, uint64_t serial)
{
	for (struct pool_cache **link = &all->pools; *link;) {
		const struct server_pool *pool = (*link)->table.pool;
		if (view_pool_root(view, pool->spec->name) == pool->root) link = &(*link)->next;
		else cache_free(link);
	}
	for (uint32_t i = 0; i < view->pool_count; i++)
		if (view->pools[i]->has_local_cache && view->pools[i]->serial > all->serial)
			cache_new(all, view, view->pools[i]);
	all->serial = serial;
}

void local_caches_on_second(struct local_caches *all)
{
	for (struct pool_cache *cache = all->pools; cache; cache = cache->next) {
		cache_table_sweep(&cache->table);
		scratch_trim(&cache->room, KEPT_BYTES);
	}
}

void local_caches_close(struct local_caches *all)
{
	while (all->pools) cache_free(&all->pools);
	free(all->waiting);
	all->waiting = NULL;
}

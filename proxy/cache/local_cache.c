/* Decides for each read whether the cache answers it.
 *
 * A report is an invalidation from Redis. Reports come on a separate connection, the link. The
 * answer to a PING on the link proves that all earlier reports have arrived. PINGs are numbered. */
#include "proxy/cache/local_cache.h"

#include "proxy/cache/cache_fetch.h"
#include "proxy/cache/held_reads.h"
#include "proxy/cache/moved_keys.h"
#include "proxy/cache/sent_requests.h"
#include "proxy/cache/stale_items.h"
#include "proxy/core/route.h"
#include "proxy/retry/intake.h"
#include "proxy/server/base/open_writes.h"
#include "proxy/shared/flush_times.h"
#include "proxy/shared/write_stamps.h"

enum {
	KEPT_BYTES = 65536,
	/* A multi-key read starts at most this many fetches, because each fetch takes a place in
	 * the server's queue. */
	FETCHES_PER_READ = 32,
};

struct server_cache {
	struct dest_cache base; /* must be first */
	struct pool_cache *cache;
	struct held_server at;
	/* The remaining fields are only for Redis. */
	/* Each server has a stamp of its own, which changes with each write whose keys are unknown,
	 * such as a script. Whenever no such write is in flight, ping_after_scripts() saves the
	 * stamp here. As long as the stamp equals the saved value, no new script has been sent. */
	uint64_t script_stamp;
	/* The number of a PING that is sent after script_stamp was saved. Its answer proves that
	 * the reports of all scripts counted in script_stamp have arrived. */
	uint64_t script_ping;
	/* Keeps a client from seeing a new value and then an older one. For example, somebody
	 * writes key A and then key B. The cache fetches the new B, while the report about A is
	 * still in flight. A client that has read the new B must not get the cached A.
	 *
	 * An entry is "fresh" until the PING that was sent after its fetch is answered. `lane` is
	 * the last client that got a hit from a fresh entry, and `turn_us` identifies the loop
	 * iteration of that hit. If that client has more hits in the same iteration, they are held
	 * until `ping` is answered. */
	struct {
		uint32_t lane;
		uint64_t turn_us;
		uint64_t ping; /* the cache_entry.ping of that fresh entry */
	} ahead;
};

struct pool_cache {
	struct pool_cache *next;
	struct local_caches *all;
	struct cache_table table;
	struct scratch room; /* a buffer for building a reply */
	/* For a multi-key read: an array of struct entry_name, one for each cached key. */
	struct scratch names;
	struct server_cache *servers; /* one for each server of the pool */
};

/* The state of one read while the cache handles it. */
struct cache_visit {
	struct server_cache *server;
	struct cached_read read;
	uint32_t lane;
	uint32_t slot;	      /* the key's slot in a Redis Cluster, as in request.slot; else 0 */
	uint32_t fetch_count; /* fetches that this read has started */
	bool is_held;	      /* the client has held reads for the server */
	struct cached_part part;
};

/* --- may the cache answer? ----------------------------------------------------------------- */

static bool is_in_force(const struct pool_cache *cache)
{
	const struct snapshot_progress *progress = cache->all->progress;
	return __atomic_load_n(&progress->newest, __ATOMIC_ACQUIRE) == cache->all->serial &&
	       __atomic_load_n(&progress->drained, __ATOMIC_ACQUIRE) >= cache->table.pool->serial;
}

/* True if the cache may handle this request. Two of the reasons for returning false:
 * - The request must go to one particular server (`keeps_dest`), like the reads of blocking
 *   commands.
 * - The client has requests in a retry queue. One of them could be an unsent write, which has not
 *   changed any stamp yet. The cache would return the value from before the client's own write. */
static bool may_take(const struct server_cache *s, struct request *req)
{
	const struct dest *d = s->at.dest;
	struct core *core = d->core;
	if (req->view != core->view || req->via.kind != LANE_SHARED || req->keeps_dest ||
	    req->unheard_bytes > 0 || req->sent_buf || !req->key.p)
		return false;
	if (dest_policy(d)->has_gutter && (dest_alarms(d) & ALARMS_AWAY)) return false;
	if (dest_state(d) != DEST_READY || (core->retry.queues && retry_holds_client(d, req)))
		return false;
	return is_in_force(s->cache) && !s->cache->all->is_watching(core, req->lane);
}

static bool server_is_fit(struct server_cache *s)
{
	if (s->at.link) return report_link_use(s->at.link) && report_link_is_fresh(s->at.link);
	dest_ask_meta(s->at.dest);
	return s->at.dest->meta == DEST_META_KNOWN;
}

static uint64_t stamps_of(const struct cache_visit *v, uint64_t key_hash)
{
	const struct held_server *at = &v->server->at;
	const uint64_t own = stamp_read(stamp_of_key(key_hash)) + stamp_read(STAMP_OF_ALL);
	if (!at->link) return own + stamp_read(stamp_of_server(at->dest->id));
	return v->slot != 0 ? own + stamp_read(stamp_of_slot(v->slot)) : own;
}

/* --- Redis: when may the cache answer? ----------------------------------------------------- */

/* A script may write any key, so no cached value is safe until the script's reports have arrived.
 * Returns the number of the PING to wait for. The answer to that PING proves that the reports of
 * all scripts sent through this proxy have arrived.
 *
 * A script that is still in flight may run at any moment, and a client may see its writes before
 * the script's reply arrives. A PING that was sent before the script ran proves nothing about those
 * writes. So while a script is in flight, each read waits for a new PING. */
static uint64_t ping_after_scripts(struct server_cache *s)
{
	const uint64_t stamp = stamp_read(stamp_of_server(s->at.dest->id));
	if (stamp == s->script_stamp) return s->script_ping;
	if (stamp_is_at_rest(stamp)) s->script_stamp = stamp;
	s->script_ping = report_link_next_ping(s->at.link);
	return s->script_ping;
}

/* The PING that must be answered before this client gets any cached value. */
static uint64_t ping_of_client(const struct cache_visit *v)
{
	struct server_cache *s = v->server;
	const uint64_t ping = ping_after_scripts(s);
	const bool is_ahead =
	    s->ahead.lane == v->lane && s->ahead.turn_us == core_now(s->at.dest->core);
	return is_ahead && s->ahead.ping > ping ? s->ahead.ping : ping;
}

/* True if the client is waiting for other replies from this server. Held reads do not count, nor do
 * the reads in `except`. */
static bool is_behind_requests(const struct cache_visit *v, const struct request *req,
			       const struct read_group *except)
{
	const struct server_cache *s = v->server;
	const struct local_caches *all = s->cache->all;
	return sent_requests_are_open(all->sent, s->at.dest, req) ||
	       waiting_reads_exist(all->waiting, s->at.dest, v->lane, except);
}

/* True if the read may wait for the reply of the fetch `f`. With Redis, the client must have no
 * other requests pending at the server, because the fetch could run before them. */
static bool may_wait_for(const struct cache_visit *v, const struct request *req,
			 const struct cache_fetch *f)
{
	const struct report_link *link = v->server->at.link;
	if (!link) return true;
	if (v->is_held || is_behind_requests(v, req, &f->waiting)) return false;
	return !f->is_sent || ping_of_client(v) <= link->pong_count;
}

/* Handles a read that the cache can answer completely. If the client may get `reply` at once,
 * returns false. Otherwise holds the read, and returns true. */
static bool hold_hit(struct cache_visit *v, struct request *req, const struct cached_reply *reply)
{
	struct server_cache *s = v->server;
	if (!v->is_held && is_behind_requests(v, req, NULL)) {
		/* The client's earlier requests are still in flight, and the cached value could be
		 * older than their replies. So send this read to the server too, behind those
		 * requests. */
		metric_add(&s->cache->table.metrics[POOL_local_cache_misses], v->part.count);
		held_read_ask(&s->at, req);
		return true;
	}
	const uint64_t ping = ping_of_client(v), answered = s->at.link->pong_count;
	const bool is_new = v->part.ping > answered;
	if (v->is_held || ping > answered || (is_new && v->part.count > 1)) {
		if (ping > v->part.ping) v->part.ping = ping;
		held_read_add(&s->at, req, &v->part, reply);
		return true;
	}
	if (is_new) {
		s->ahead.lane = v->lane;
		s->ahead.turn_us = core_now(s->at.dest->core);
		s->ahead.ping = v->part.ping;
	}
	return false;
}

/* --- a read -------------------------------------------------------------------------------- */

/* The hash under which the entry is stored. It includes the server's id, because a pool with random
 * distribution may send one key to several servers. */
static uint64_t hash_of(const struct cache_visit *v, uint64_t key_hash)
{
	const uint64_t kind =
	    v->server->at.dest->id << 20 | (uint64_t)v->read.info->id << 2 | v->read.dialect;
	const uint64_t arguments = v->read.arguments.n > 0 ? stamp_hash(v->read.arguments) : 0;
	return key_hash + (kind + arguments) * UINT64_C(0x9e3779b97f4a7c15);
}

/* Returns a valid entry for the read. The entry's fetch may still be in progress. Starts a fetch if
 * the read has become frequent. Returns NULL if the server must answer. */
static struct cache_entry *find_or_fetch(struct cache_visit *v)
{
	struct server_cache *s = v->server;
	struct cache_table *t = &s->cache->table;
	const struct local_caches *all = s->cache->all;
	const uint64_t key_hash = stamp_hash(v->read.key), hash = hash_of(v, key_hash);
	const uint64_t now_us = core_now(t->core);
	struct cache_entry *e = cache_table_find(t, hash, &v->read);
	if (e && e->stamp != stamps_of(v, key_hash)) {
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
	const uint64_t stamp = stamps_of(v, key_hash);
	if (!stamp_is_at_rest(stamp) || v->fetch_count == FETCHES_PER_READ || !server_is_fit(s) ||
	    (s->at.link && !tracker_takes_cached_key(s->at.link, v->read.key))) {
		admission_favour(&t->admission, hash, now_us);
		return NULL;
	}
	if (!s->at.link && stale_item_check(s->at.dest, v->lane, v->read.key, key_hash))
		return NULL;
	const uint64_t until_us =
	    s->at.link ? UINT64_MAX : flush_times_limit_us(stamp_of_server(s->at.dest->id), now_us);
	e = now_us < until_us ? cache_table_add(t, hash, &v->read) : NULL;
	if (!e) return NULL;
	e->stamp = stamp;
	e->until_us = until_us;
	v->fetch_count++;
	cache_fetch_begin(e, s->at.dest, v->lane, all->waiting, s->at.link ? all->trackers : NULL);
	return e;
}

/* Handles a read that the server must answer. If the client has held reads, this function sends the
 * new read, queues its reply behind the held reads, and returns true. Otherwise it returns false,
 * and the caller sends the read. */
static bool pass_on(const struct cache_visit *v, struct request *req)
{
	if (v->is_held) held_read_ask(&v->server->at, req);
	return v->is_held;
}

/* Answer a read that is completely cached. */
static void give_hit(struct cache_visit *v, struct request *req, const struct cached_reply *reply)
{
	const struct cache_table *t = &v->server->cache->table;
	if (v->server->at.link) v->server->at.link->hit_count++;
	if (v->server->at.link && hold_hit(v, req, reply)) return;
	metric_add(&t->metrics[POOL_local_cache_hits], v->part.count);
	metric_add(&t->metrics[POOL_local_cache_saved_bytes], v->part.bytes);
	request_say_later(t->core, req, reply->kind, reply->bytes);
	req->said_hits = reply->hits;
}

static bool take_one_key(struct cache_visit *v, struct request *req)
{
	struct pool_cache *cache = v->server->cache;
	const struct cache_table *t = &cache->table;
	const struct cache_entry *e = find_or_fetch(v);
	if (e && e->fetch && may_wait_for(v, req, e->fetch)) {
		read_group_add(&e->fetch->waiting, req, v->fetch_count > 0);
		return true;
	}
	if (!e || e->fetch) {
		metric_add(&t->metrics[POOL_local_cache_misses], 1);
		return pass_on(v, req);
	}
	const struct entry_name name = { e->hash, e->serial };
	struct cached_reply reply = e->reply;
	reply.bytes = cached_read_answer(t->pool->spec->protocol, req->info, req->head, &e->reply,
					 core_now(t->core), &cache->room);
	v->part = (struct cached_part){ &name, 1, e->reply.bytes.n, e->ping };
	give_hit(v, req, &reply);
	v->part.entries = NULL;
	return true;
}

static const struct cached_reply *look_up_one_of_many(void *ctx, struct slice key)
{
	struct cache_visit *v = ctx;
	struct pool_cache *cache = v->server->cache;
	v->read.key = key;
	if (!local_cache_covers(&cache->table.pool->spec->local_cache, key)) return NULL;
	const struct cache_entry *e = find_or_fetch(v);
	if (!e || e->fetch) {
		metric_add(&cache->table.metrics[POOL_local_cache_misses], 1);
		return NULL;
	}
	const struct entry_name name = { e->hash, e->serial };
	scratch_put(&cache->names, &name, sizeof(name));
	v->part.count++;
	v->part.bytes += e->reply.bytes.n;
	if (e->ping > v->part.ping) v->part.ping = e->ping;
	return &e->reply;
}

static bool take_many_keys(struct cache_visit *v, struct request *req)
{
	struct pool_cache *cache = v->server->cache;
	struct partial_read split;
	scratch_clear(&cache->names);
	partial_read_init(&split, cache->table.pool->spec->protocol, req, look_up_one_of_many, v);
	v->part.entries = (const struct entry_name *)cache->names.p;
	if (split.lacking_count == 0)
		give_hit(v, req,
			 &(struct cached_reply){ .bytes = scratch_slice(&split.cached),
						 .hits = split.hits,
						 .kind = split.hits > 0 ? REPLY_HIT : REPLY_MISS });
	else if (v->part.count > 0) held_read_ask_rest(&v->server->at, req, &v->part, &split);
	partial_read_fini(&split);
	return v->part.count > 0 || pass_on(v, req);
}

static bool take_read(struct dest_cache *base, struct request *req)
{
	struct server_cache *s = (struct server_cache *)base;
	const struct pool_spec *spec = s->cache->table.pool->spec;
	struct cache_visit v = { .server = s,
				 .read = { .key = req->key, .dialect = req->via.dialect },
				 .lane = req->lane,
				 .slot = s->cache->table.pool->slots ? req->slot : 0 };
	const enum read_form form =
	    cached_read_form(spec->protocol, req->info, req->head, req->key_count, &v.read);
	if (form == READ_UNCACHED) return false;
	const bool is_covered = form == READ_OF_ONE_KEY
				    ? local_cache_covers(&spec->local_cache, req->key)
				    : partial_read_is_covered(spec, req);
	v.is_held = s->at.link && held_reads_exist(&s->at, req->lane);
	if (!is_covered) return v.is_held && may_take(s, req) && pass_on(&v, req);

	/* If this read goes to a server, prefer the primary. A lagging replica could return an
	 * older value than the client has already got from the cache. */
	req->prefers_primary = true;
	if (!may_take(s, req)) return false;
	return form == READ_OF_ONE_KEY ? take_one_key(&v, req) : take_many_keys(&v, req);
}

/* `req` is about to go to the server. First send the reads of the same client that wait in the
 * cache, so that `req` does not overtake them. With memcached that is needed only if `req` is a
 * write. */
static void keep_order(struct dest_cache *base, const struct request *req)
{
	const struct server_cache *s = (struct server_cache *)base;
	const struct local_caches *all = s->cache->all;
	if (s->at.link ? cache_fetch_owns(req) : !request_may_write(req, PROTOCOL_MEMCACHED))
		return;
	waiting_reads_release(all->waiting, s->at.dest, req->lane);
	if (!s->at.link) return;
	held_reads_release(&s->at, req->lane);
	sent_requests_add(all->sent, s->at.dest, req);
}

/* --- the caches of a worker ---------------------------------------------------------------- */

static void cache_attach(struct pool_cache *cache, const struct snapshot_view *view)
{
	const struct server_pool *pool = cache->table.pool;
	cache->servers = xcalloc(pool->spec->server_count, sizeof(*cache->servers));
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		struct dest *d = view->dests[pool->dest_base + i];
		struct server_cache *s = &cache->servers[i];
		*s = (struct server_cache){ .base = { take_read, keep_order },
					    .cache = cache,
					    .at = { .table = &cache->table, .dest = d } };
		if (pool->spec->protocol == PROTOCOL_REDIS)
			s->at.link = trackers_link(cache->all->trackers, d);
		d->cache = &s->base;
	}
}

/* Detach the cache from its servers. Any reads that wait in the cache are sent to those servers. */
static void cache_detach(struct pool_cache *cache)
{
	for (uint32_t i = 0; i < cache->table.pool->spec->server_count; i++)
		cache->servers[i].at.dest->cache = NULL;
	waiting_reads_release_pool(cache->all->waiting, cache->table.pool);
	held_reads_release_all(&cache->table);
	free(cache->servers);
	cache->servers = NULL;
}

static struct pool_cache *cache_new(struct local_caches *all, struct core *core,
				    const struct server_pool *pool)
{
	struct pool_cache *cache = xcalloc(1, sizeof(*cache));
	if (!all->waiting) {
		all->waiting = xmalloc(sizeof(*all->waiting));
		waiting_reads_init(all->waiting);
		all->sent = xcalloc(1, sizeof(*all->sent));
	}
	cache->all = all;
	cache->next = all->pools;
	all->pools = cache;
	cache_table_init(&cache->table, core, pool,
			 pool->spec->local_cache.memory_bytes / all->threads);
	return cache;
}

static void cache_free(struct pool_cache **link)
{
	struct pool_cache *cache = *link;
	*link = cache->next;
	cache_detach(cache);
	cache_table_fini(&cache->table);
	scratch_fini(&cache->room);
	scratch_fini(&cache->names);
	free(cache);
}

/* Returns the pool of the new snapshot that can take over the cache of the old pool `was`, or
 * NULL. */
static const struct server_pool *successor_of(const struct server_pool *was,
					      const struct snapshot_view *view)
{
	const struct route *root = view_pool_root(view, was->spec->name);
	const struct server_pool *is = root ? root->pool : NULL;
	const bool fits = is && is->has_local_cache && is->stats == was->stats &&
			  is->spec->protocol == was->spec->protocol &&
			  local_cache_spec_equal(&is->spec->local_cache, &was->spec->local_cache);
	return fits ? is : NULL;
}

void local_caches_adopt(struct local_caches *all, struct snapshot_view *view, uint64_t serial)
{
	for (struct pool_cache **link = &all->pools; *link;) {
		struct pool_cache *cache = *link;
		const struct server_pool *pool = successor_of(cache->table.pool, view);
		if (!pool) {
			cache_free(link);
			continue;
		}
		if (pool != cache->table.pool) {
			cache_detach(cache);
			moved_keys_drop(&cache->table, pool);
			cache->table.pool = pool;
		}
		link = &cache->next;
	}
	for (uint32_t i = 0; i < view->pool_count; i++) {
		const struct server_pool *pool = view->pools[i];
		if (!pool->has_local_cache || pool->serial <= all->serial) continue;
		struct pool_cache *cache = all->pools;
		while (cache && cache->table.pool != pool) cache = cache->next;
		cache_attach(cache ? cache : cache_new(all, view->core, pool), view);
	}
	all->serial = serial;
}

void local_caches_on_second(struct local_caches *all)
{
	for (struct pool_cache *cache = all->pools; cache; cache = cache->next) {
		cache_table_sweep(&cache->table);
		scratch_trim(&cache->room, KEPT_BYTES);
		scratch_clear(&cache->names);
		scratch_trim(&cache->names, KEPT_BYTES);
	}
}

void local_caches_close(struct local_caches *all)
{
	while (all->pools) cache_free(&all->pools);
	free(all->waiting);
	free(all->sent);
	all->waiting = NULL;
}

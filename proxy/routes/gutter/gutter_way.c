#include "proxy/routes/gutter/gutter_way.h"

#include "proxy/shared/write_stamps.h"
#include "proxy/spool/missed_flush.h"
#include "proxy/spool/pending_target.h"
#include "proxy/spool/pending_deletes.h"

bool gutter_is_unavailable(const struct pool_server *server)
{
	return server->spec->ejected || (pool_server_alarms(server) & ALARMS_AWAY) != 0;
}

/* ring_lookup() needs `rng` only for a random distribution, which a pool with a gutter never
 * has. */
static uint32_t home_of(const struct server_pool *pool, struct slice key)
{
	uint64_t rng = 1;
	return ring_lookup(pool->ring, key, &rng);
}

struct gutter_way gutter_way_of(const struct server_pool *pool, struct slice key)
{
	struct gutter_way way = { .server = home_of(pool, key) };
	while (way.server != RING_NONE) {
		if (way.skipped_count > 0 && !gutter_is_unavailable(&pool->servers[way.server]))
			break;
		way.skipped[way.skipped_count++] = way.server;
		way.server = way.skipped_count < GUTTER_SKIPPED_MAX
				 ? ring_lookup_next(pool->ring, key, way.skipped, way.skipped_count)
				 : RING_NONE;
	}
	return way;
}

static bool is_stalled(const struct server_pool *pool, const struct pool_server *server,
		       uint64_t now_us)
{
	return !server->spec->ejected &&
	       !__atomic_load_n(&server->outage->is_refused, __ATOMIC_RELAXED) &&
	       pool_server_down_us(server, now_us) < pool->spec->gutter_ms * UINT64_C(1000);
}

bool gutter_withholds_lock(const struct server_pool *pool, struct core *core,
			   const struct gutter_key *k)
{
	if (!k->takes_lock) return false;
	const struct gutter_way way = gutter_way_of(pool, k->key);
	for (uint32_t i = 0; i < way.skipped_count; i++)
		if (is_stalled(pool, &pool->servers[way.skipped[i]], core_now(core))) return true;
	return false;
}

bool gutter_is_cut_off(const struct server_pool *pool, struct core *core, struct slice key)
{
	const uint64_t now_us = core_now(core);
	const uint32_t target = pool->next ? home_of(pool->next, key) : RING_NONE;
	if (target != RING_NONE && pool_server_is_cut_off(&pool->next->servers[target], now_us))
		return true;
	const struct gutter_way way = gutter_way_of(pool, key);
	for (uint32_t i = 0; i < way.skipped_count; i++) {
		const struct pool_server *server = &pool->servers[way.skipped[i]];
		if (!gutter_is_unavailable(server)) break;
		if (pool_server_is_cut_off(server, now_us)) return true;
	}
	return false;
}

static void count(const struct server_pool *pool, const struct core *core,
		  enum pending_result result)
{
	const enum pool_metric m = result == PENDING_IS_NEW ? POOL_kept_deletes : POOL_lost_deletes;
	if (result != PENDING_IS_RENEWED) metric_add(&pool->stats->slots[core->index].m[m], 1);
}

static void on_recorded(const struct server_pool *pool, const struct core *core,
			struct pending_name name, const struct pending_list *list,
			enum pending_result result)
{
	if (result != PENDING_IS_LOST || name.kind == PENDING_KEY) {
		count(pool, core, result);
		pending_target_add(pool, list, name.key);
	}
	if (pool->has_local_cache) stamp_change(stamp_of_key(stamp_hash(name.key)));
}

static void record_at_home(const struct server_pool *pool, const struct core *core,
			   struct pending_name name, uint32_t home, struct pending_list *gutter_at)
{
	if (home == RING_NONE) return;
	struct pending_list *list = pool->servers[home].notes;
	on_recorded(pool, core, name, list, pending_delete_add(list, name, gutter_at));
}

static void record_gutter_value(const struct server_pool *pool, struct slice key, uint32_t server,
				struct pending_list *gutter_at)
{
	pending_delete_add(pool->servers[server].notes,
			   (struct pending_name){ PENDING_GUTTER_VALUE, key }, gutter_at);
}

void gutter_record_key(const struct server_pool *pool, const struct core *core,
		       const struct gutter_key *k)
{
	const struct pending_name name = { PENDING_KEY, k->key };
	struct pending_list *list = pool->servers[home_of(pool, k->key)].notes;
	on_recorded(pool, core, name, list,
		    k->change == CHANGE_DELETE ? pending_delete_add_for_delete(list, k->key)
					       : pending_delete_add(list, name, NULL));
}

/* As soon as a skipped server returns, writes of the key go to that server, and the value on the
 * current gutter server becomes stale. So each pending delete also names the current gutter server
 * (`gutter_at`). When the pending delete has run on the skipped server, the proxy also deletes the
 * gutter value on `gutter_at`. */
bool gutter_record_skipped(const struct server_pool *pool, const struct core *core,
			   const struct gutter_key *k, const struct gutter_way *way)
{
	struct pending_list *gutter_at =
	    k->change == CHANGE_WRITE ? pool->servers[way->server].notes : NULL;
	const struct pending_name name = { PENDING_KEY, k->key };
	if (gutter_at) record_at_home(pool, core, name, way->skipped[0], gutter_at);
	for (uint32_t i = 1; i < way->skipped_count; i++)
		record_gutter_value(pool, k->key, way->skipped[i], gutter_at);
	return pending_delete_is_saved(pool->servers[way->skipped[0]].notes, name);
}

static void record_unserved(const struct server_pool *pool, const struct core *core,
			    struct pending_name name)
{
	const struct slice key = name.key;
	const struct gutter_way way = gutter_way_of(pool, key);
	if (way.skipped_count == 0) return;
	record_at_home(pool, core, name, way.skipped[0], NULL);
	if (!gutter_is_unavailable(&pool->servers[way.skipped[0]])) return;
	for (uint32_t i = 1; i < way.skipped_count; i++)
		record_gutter_value(pool, key, way.skipped[i], NULL);
	if (way.server != RING_NONE) record_gutter_value(pool, key, way.server, NULL);
}

void gutter_record_failed(const struct server_pool *pool, struct core *core,
			  const struct gutter_key *k)
{
	if (!gutter_is_cut_off(pool, core, k->key))
		record_unserved(pool, core, (struct pending_name){ PENDING_KEY, k->key });
	else if (k->change == CHANGE_DELETE)
		record_unserved(pool, core, (struct pending_name){ PENDING_OPTIONAL_KEY, k->key });
}

void gutter_record_rerouted(const struct server_pool *pool, const struct core *core,
			    struct slice key)
{
	record_unserved(pool, core, (struct pending_name){ PENDING_KEY, key });
}

/* Normally the gutter value is deleted when the key's pending delete completes. But that pending
 * delete may have completed while this write was in flight. The gutter server may then have deleted
 * the gutter value first, and run this write afterwards, so that nothing would delete the new
 * value. So if the key has no pending delete any more, record a pending delete for the new gutter
 * value. */
void gutter_record_written(const struct server_pool *pool, struct slice key, uint32_t server)
{
	const struct pending_name name = { PENDING_KEY, key };
	if (!pending_delete_exists(pool->servers[home_of(pool, key)].notes, name))
		record_gutter_value(pool, key, server, NULL);
}

bool gutter_record_flush(const struct server_pool *pool, const struct core *core,
			 const struct pool_server *server)
{
	count(pool, core, missed_flush_record(pool, server));
	return pending_delete_is_saved(server->notes,
				       (struct pending_name){ PENDING_FLUSH, SLICE("") });
}

#include "proxy/routes/gutter/gutter_way.h"

#include "proxy/shared/write_stamps.h"
#include "proxy/spool/missed_flush.h"
#include "proxy/spool/note_target.h"
#include "proxy/spool/notes.h"

bool gutter_is_away(const struct pool_server *server)
{
	return server->spec->ejected || (pool_server_alarms(server) & ALARMS_AWAY) != 0;
}

/* A ring with a gutter never picks servers at random. */
static uint32_t home_of(const struct server_pool *pool, struct slice key)
{
	uint64_t rng = 1;
	return ring_lookup(pool->ring, key, &rng);
}

struct gutter_way gutter_way_of(const struct server_pool *pool, struct slice key)
{
	struct gutter_way way = { .server = home_of(pool, key) };
	while (way.server != RING_NONE) {
		if (way.passed_count > 0 && !gutter_is_away(&pool->servers[way.server])) break;
		way.passed[way.passed_count++] = way.server;
		way.server = way.passed_count < GUTTER_PASSED_MAX
				 ? ring_lookup_next(pool->ring, key, way.passed, way.passed_count)
				 : RING_NONE;
	}
	return way;
}

static void count(const struct server_pool *pool, const struct core *core, enum note_result result)
{
	const enum pool_metric m = result == NOTE_IS_NEW ? POOL_kept_deletes : POOL_lost_deletes;
	if (result != NOTE_IS_RENEWED) metric_add(&pool->stats->slots[core->index].m[m], 1);
}

static void note_at_home(const struct server_pool *pool, const struct core *core, struct slice key,
			 uint32_t home, struct note_list *copy_at)
{
	if (home == RING_NONE) return;
	count(pool, core,
	      note_add(pool->servers[home].notes, (struct note_name){ NOTE_KEY, key }, copy_at));
	note_target_add(pool, pool->servers[home].notes, key);
	if (pool->has_local_cache) stamp_change(stamp_of_key(stamp_hash(key)));
}

static void note_copy(const struct server_pool *pool, struct slice key, uint32_t server,
		      struct note_list *copy_at)
{
	note_add(pool->servers[server].notes, (struct note_name){ NOTE_COPY, key }, copy_at);
}

void gutter_note_key(const struct server_pool *pool, const struct core *core, struct slice key)
{
	note_at_home(pool, core, key, home_of(pool, key), NULL);
}

/* The gutter value is stale as soon as any skipped server returns. */
void gutter_note_passed(const struct server_pool *pool, const struct core *core,
			const struct gutter_key *k, const struct gutter_way *way)
{
	struct note_list *copy_at =
	    k->change == CHANGE_WRITE ? pool->servers[way->server].notes : NULL;
	note_at_home(pool, core, k->key, way->passed[0], copy_at);
	for (uint32_t i = 1; i < way->passed_count; i++)
		note_copy(pool, k->key, way->passed[i], copy_at);
}

void gutter_note_failed(const struct server_pool *pool, const struct core *core, struct slice key)
{
	const struct gutter_way way = gutter_way_of(pool, key);
	if (way.passed_count == 0) return;
	note_at_home(pool, core, key, way.passed[0], NULL);
	if (!gutter_is_away(&pool->servers[way.passed[0]])) return;
	for (uint32_t i = 1; i < way.passed_count; i++) note_copy(pool, key, way.passed[i], NULL);
	if (way.server != RING_NONE) note_copy(pool, key, way.server, NULL);
}

/* If the key's pending delete has completed meanwhile, the gutter value may have been deleted
 * before this write. */
void gutter_note_written(const struct server_pool *pool, struct slice key, uint32_t server)
{
	const struct note_name name = { NOTE_KEY, key };
	if (!note_exists(pool->servers[home_of(pool, key)].notes, name))
		note_copy(pool, key, server, NULL);
}

void gutter_note_flush(const struct server_pool *pool, const struct core *core,
		       const struct pool_server *server)
{
	count(pool, core, missed_flush_note(pool, server));
}

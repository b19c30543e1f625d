#include "proxy/worker/healing.h"

#include "proxy/routes/heal/healers.h"
#include "proxy/routes/types/rack_fan.h"
#include "proxy/spool/spool_send.h"

void healing_adopt(struct worker *w)
{
	struct core *core = &w->core;
	const struct snapshot *s = core->view->snapshot;
	const struct route *store = snapshot_pool_route(s, s->dialect.store_pool);
	struct scratch routes = { 0 };
	for (uint32_t i = 0; s->limits.heal && i < s->entry_count; i++)
		rack_fan_list_routes(s->entries[i], &routes);
	for (uint32_t i = 0; s->limits.heal && i < SIDE_ROUTE_MAX; i++)
		rack_fan_list_routes(s->side_entries[i], &routes);
	struct heal_route *found = (struct heal_route *)routes.p;
	const uint32_t count = (uint32_t)(routes.n / sizeof(*found));
	for (uint32_t i = 0; i < s->entry_count; i++)
		for (uint32_t k = 0; k < count; k++)
			found[k].is_quorum_write |=
			    found[k].route == rack_fan_quorum_of_writes(s->entries[i], core->view);
	core->heal.board = &w->shared->heal_board;
	core->heal.own_store_fills = store != NULL && store->pool->spec->filling;
	heal_adopt(core, found, count, w->shared->journal_folder);
}

void healing_replay(struct worker *w, struct spool_batch *b)
{
	const struct snapshot *s = w->core.view ? w->core.view->snapshot : NULL;
	struct scratch pools = { 0 };
	for (uint32_t i = 0; s && i < s->entry_count; i++)
		rack_fan_list_others(s->entries[i], spool_pool_of(b), &pools);
	spool_send(&w->core, b, (const struct server_pool *const *)pools.p,
		   pools.n / sizeof(const struct server_pool *));
	scratch_fini(&pools);
}

#include "agent/coordinate/eject/stale_copies.h"

#include "agent/coordinate/eject/flushing.h"
#include "agent/coordinate/transition/transition.h"
#include "common/model/pool/ring_body.h"
#include "common/ring/ring_handover.h"

void stale_copies_record_return(struct managed_pool *mp, const struct members *all,
				json_t *regained, const char *server, struct pool_state *next)
{
	if (!next->unswept[0]) json_object_clear(regained);
	next->unswept_by_returns =
	    !next->unswept[0] || (next->unswept_by_returns && json_object_size(regained) > 0);
	json_object_set_new(regained, server, json_true());
	for (uint32_t i = 0; i < all->count; i++) {
		const struct pool_member *m = &all->items[i];
		if (!pool_state_serves(&mp->state, m->name)) continue;
		pool_state_add_unswept(next, m->server);
		flushing_forget(mp, mp->name, m->name);
	}
}

struct partner_search {
	const struct pool_spec *ring, *next;
	const json_t *regained;
	const char *server;
	bool is_found;
};

static void record_handover(void *ctx, uint32_t from, uint32_t to)
{
	struct partner_search *s = ctx;
	char room[LOST_ENTRY_MAX];
	const char *old = s->ring->servers[from].ring_name;
	const bool gives = strcmp(old, s->server) == 0;
	if (!gives && !json_object_get(s->regained, old)) return;
	const char *new = lost_entry(s->ring, &s->next->servers[to], room);
	s->is_found |=
	    gives ? json_object_get(s->regained, new) != NULL : strcmp(new, s->server) == 0;
}

/* True if the running transition moves keys between this server and a server in `regained`, in
 * either direction. */
static bool is_partner(const struct managed_pool *mp, const json_t *regained, const char *server)
{
	if (!transition_is_under_way(mp->state.transition)) return false;
	struct partner_search s = { mp->body->pools, mp->next_body->pools, regained, server,
				    false };
	struct topology *old = tree_ring_copy(&mp->state, s.ring, s.ring, false);
	struct topology *new = tree_ring_copy(&mp->state, s.ring, s.next, true);
	struct ring *from = NULL, *to = NULL;
	s.is_found = pool_ring_build(old->pools, &from) != ERR_NONE ||
		     pool_ring_build(new->pools, &to) != ERR_NONE;
	if (!s.is_found) ring_handover_each(from, to, record_handover, &s);
	ring_free(&from);
	ring_free(&to);
	topology_free(&old);
	topology_free(&new);
	return s.is_found;
}

static bool has_stale_copies(const struct pool_state *state, const struct pool_member *m)
{
	return pool_state_is_unswept(state, m->server) && pool_state_serves(state, m->name);
}

bool stale_copies_are_gone(struct managed_pool *mp, const struct members *all,
			   const json_t *regained, const char *server, bool empty,
			   struct pool_state *next)
{
	bool gone = true;
	if (!next->unswept[0] || mp->body->pools[0].failover != FAILOVER_RING) return true;
	if (next->unswept_by_returns && json_object_size(regained) > 0 &&
	    !json_object_get(regained, server) && !is_partner(mp, regained, server))
		return true;
	for (uint32_t i = 0; i < all->count; i++) {
		const struct pool_member *m = &all->items[i];
		if (has_stale_copies(next, m))
			gone &= empty && flushing_run(mp, mp, m->name, m->server);
	}
	if (!gone) return false;
	const struct pool_state before = *next;
	next->unswept[0] = 0;
	for (uint32_t i = 0; i < all->count; i++) {
		const struct pool_member *m = &all->items[i];
		if (has_stale_copies(&before, m)) {
			managed_pool_decide(mp, "emptied", m->name,
					    "it takes over keys of an ejected server, and may have "
					    "had stale copies of them");
			flushing_forget(mp, mp->name, m->name);
		} else if (pool_state_is_unswept(&before, m->server)) {
			pool_state_add_unswept(next, m->server);
		}
	}
	if (!next->unswept[0]) next->unswept_by_returns = false;
	return true;
}

#include "proxy/routes/heal/heal_status.h"

enum { CATCH_UP_TICKS = 60 * HEAL_TICKS_PER_S };

/* When `rack` misses a write of a key, several other racks each store a hint about that key. Adding
 * up their hints would count the key several times. So each gauge shows only the largest count that
 * any single rack has. */
void status_set_gauges(const struct healer *h, uint32_t rack)
{
	uint64_t hints[HEAL_RACKS_MAX] = { 0 }, reports[HEAL_RACKS_MAX] = { 0 };
	uint64_t lacking = 0, differing = 0, marked = 0, flagged = 0;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next) {
		if (s->dest == NULL) continue;
		hints[s->rack] += s->hint_counts[rack];
		reports[s->rack] += s->report_counts[rack];
		if (hints[s->rack] > lacking) lacking = hints[s->rack];
		if (reports[s->rack] > differing) differing = reports[s->rack];
		marked +=
		    s->rack == rack && (s->facts.mark[0] != '\0' || s->wanted_mark > WANT_EMPTY);
		flagged += s->flags[rack] != NULL;
	}
	uint64_t *m = h->racks[rack].root->pool->stats->slots[0].m;
	metric_set(&m[POOL_lacking_keys], lacking);
	metric_set(&m[POOL_differing_keys], differing);
	metric_set(&m[POOL_uncompared_servers], marked);
	metric_set(&m[POOL_flagged_servers], flagged);
}

void status_begin_catch_up(struct healer *h)
{
	h->catch_up_until = h->ticks + CATCH_UP_TICKS;
}

/* True if the node must report that it is not ready. A rolling restart then waits before it stops
 * the next node. Without that wait, two replicas would be out of date at once, and perhaps no
 * replica would be left to repair them from.
 *
 * The node is not ready before its first polls, or while its own server is unreachable. While its
 * server is catching up, the node reports that it is not ready only if another rack can serve its
 * clients:
 * - If the node's server is being filled, the other rack can be in any site. That rack's server
 *   must be ready, and must already have its keys.
 * - If the node's server is only being repaired or compared, the other rack must be in the same
 *   site (data center), and must have all writes. */
static bool local_server_is_behind(struct healer *h)
{
	const struct heal_server *own = h->own_store;
	bool has_source = false;
	uint32_t unmarked = 0, named = 0;
	bool can_compare = own->facts.mark[0] != '\0';
	if (!h->is_informed) return true;
	if (own->facts.refuses_polls) return false;
	if (own->facts.is_away || heal_server_has_broken(own)) return true;
	if (!own->facts.is_filling && h->ticks >= h->catch_up_until) return false;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next) {
		if (s == own || !heal_servers_overlap(own, s)) continue;
		can_compare &= heal_server_is_ready(s) && s->facts.mark[0] == '\0';
		if (!heal_server_is_ready(s)) continue;
		has_source |= !heal_server_is_filling(s);
		if (s->facts.mark[0] == '\0') unmarked |= rack_bit(s->rack);
		named |= s->facts.hinted & ~rack_bit(s->rack);
	}
	const bool is_named = (named & rack_bit(own->rack)) != 0;
	const bool has_near = (heal_site_of(h, own->rack) & unmarked & ~named) != 0;
	if (own->facts.is_filling) return has_source && own->rests[JOB_FILL].until != UINT32_MAX;
	if (!can_compare && (!is_named || own->rests[JOB_HINTS].ticks > 0)) h->catch_up_until = 0;
	return has_near && h->ticks < h->catch_up_until;
}

void status_set_readiness(struct healer *h)
{
	if (h->own_store != NULL)
		__atomic_store_n(&h->core->heal.board->store_is_behind, local_server_is_behind(h),
				 __ATOMIC_RELAXED);
}

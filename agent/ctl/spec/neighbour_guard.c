#include "agent/ctl/spec/neighbour_guard.h"

#include <stdlib.h>

#include "agent/change/neighbour_keys.h"
#include "agent/view/cost.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/pool/label.h"

/* True if the change from `from` to `to` only replaces dead servers. A server counts as dead if it
 * is ejected, or does not answer this host. */
static bool replaces_dead(const struct pool_view *now, const struct pool_spec *from,
			  const struct pool_spec *to)
{
	if (from->server_count != to->server_count) return false;
	int64_t *keys = xcalloc(from->server_count + 1, sizeof(*keys));
	bool *is_dead = xcalloc(from->server_count + 1, sizeof(*is_dead));
	key_count(from, NULL, keys);
	for (uint32_t i = 0; i < from->server_count; i++)
		is_dead[i] = (i < KEY_COUNT_SERVERS && keys[i] < 0) ||
			     pool_state_ejection(&now->state, from->servers[i].ring_name) != NULL;
	const bool replaces = neighbour_keys_replaces_dead(from, to, is_dead);
	free(is_dead);
	free(keys);
	return replaces;
}

/* True if any server answers. If none does, a firewall may be blocking this host, so the caller
 * must not conclude that the servers are dead. */
static bool reaches_any(const struct pool_spec *ring)
{
	int64_t *keys = xcalloc(ring->server_count + 1, sizeof(*keys));
	bool reaches = false;
	key_count(ring, NULL, keys);
	for (uint32_t i = 0; i < ring->server_count; i++) reaches |= keys[i] >= 0;
	free(keys);
	return reaches;
}

/* True if `wanted` is no riskier than the spec that is already in the tree. The spec in the tree
 * may contain a risky change that is waiting for confirmation. The operator must still be able to
 * make harmless edits meanwhile, such as ejecting a server or replacing a dead one. */
static bool adds_no_risk(const struct pool_view *now, const struct pool_spec *wanted)
{
	char was[LABEL_RING_CHARS + 1], is[LABEL_RING_CHARS + 1];
	if (now->spec == NULL) return false;
	pool_label_ring(now->spec->pool, was);
	pool_label_ring(wanted, is);
	return strcmp(was, is) == 0 || replaces_dead(now, now->spec->pool, wanted);
}

/* Print a line for each other cache that could lose keys. Returns false if there is none. */
static bool tell_neighbours(const struct pool_views *all, const struct pool_view *now,
			    const struct pool_spec *wanted)
{
	bool found = false;
	for (uint32_t i = 0; i < all->count; i++) {
		const struct pool_view *v = &all->items[i];
		if (strcmp(v->name, now->name) == 0 || view_pool(v) == NULL ||
		    (v->spec != NULL && v->spec->mode == MODE_STORAGE))
			continue;
		const struct server_spec *s =
		    neighbour_keys_at_risk(view_goal(now), wanted, view_pool(v));
		if (s == NULL && v->next != NULL)
			s = neighbour_keys_at_risk(view_goal(now), wanted, v->next->pools);
		if (s == NULL) continue;
		out_note("%s: server %s is used by pool %s, too: moving keys can delete keys of "
			 "that pool",
			 now->name, s->ring_name, v->name);
		found = true;
	}
	return found;
}

enum ctl_exit neighbour_guard(struct ctl *c, const struct pool_view *now,
			      const struct pool_spec *wanted, bool lose_keys, bool *confirm_out)
{
	struct pool_views all;
	const enum ctl_exit e = views_read(c, NULL, VIEW_SPEC | VIEW_STATE, &all);
	const bool has_neighbour = e == CTL_OK && tell_neighbours(&all, now, wanted);
	views_fini(&all);
	if (!has_neighbour) return e;
	*confirm_out =
	    lose_keys || (replaces_dead(now, view_goal(now), wanted) && reaches_any(wanted));
	if (*confirm_out || adds_no_risk(now, wanted)) return e;
	ctl_say("%s: to accept that, add --lose-keys", now->name);
	return CTL_REFUSED;
}

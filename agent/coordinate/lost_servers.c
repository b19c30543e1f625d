#include "agent/coordinate/lost_servers.h"

#include <stdlib.h>

#include "agent/coordinate/ejector.h"
#include "agent/coordinate/spec/dns_spec.h"
#include "agent/coordinate/spec/options.h"
#include "common/base/mutation.h"
#include "common/model/pool/ring_body.h"

/* Does `entry` stand for the new machine of a name? Before keys move, an abort does without it. */
static bool names_new_box(const struct managed_pool *mp, const char *entry)
{
	const struct pool_spec *next = &mp->next_body->pools[0];
	char room[LOST_ENTRY_MAX];
	for (uint32_t i = 0; mp->state.transition->dirty && i < next->server_count; i++)
		if (strcmp(lost_entry(&mp->body->pools[0], &next->servers[i], room), entry) == 0)
			return true;
	return false;
}

static void lose(struct lost_servers *l, struct managed_pool *mp, const char *server)
{
	if (transition_is_lost(&mp->state.transition->rules, server)) return;
	if (!pool_spec_server(&mp->body->pools[0], server) &&
	    !pool_spec_server(&mp->next_body->pools[0], server) && !names_new_box(mp, server))
		return;
	if (!l->to_lose) l->to_lose = json_array();
	json_array_append_new(l->to_lose, json_string(server));
}

static void lose_all(struct lost_servers *l, struct managed_pool *mp, const json_t *names)
{
	size_t i;
	const json_t *name;
	json_array_foreach (names, i, name) lose(l, mp, json_string_value(name));
}

/* For the status, which must not call these servers lost. */
static void remember_has_data(struct lost_servers *l, struct managed_pool *mp, const json_t *names)
{
	if (json_array_size(names) == 0) return;
	json_decref(l->has_data);
	l->has_data = json_deep_copy(names);
	l->has_data_epoch = mp->state.epoch;
}

/* An ejected server that DNS has dropped will not come back, so no job is to wait for it. */
static void lose_dropped(struct lost_servers *l, struct managed_pool *mp)
{
	const struct state_transition *t = mp->state.transition;
	for (uint32_t i = 0; !t->rules.storage && !t->back && i < mp->state.ejected_count; i++) {
		const struct ejection *e = &mp->state.ejected[i];
		if (!e->held && dns_spec_is_gone(mp, e->server)) lose(l, mp, e->server);
	}
}

void lost_servers_find(struct lost_servers *l, struct managed_pool *mp, const char *given_up,
		       const json_t *has_data)
{
	const struct state_transition *t = mp->state.transition;
	json_decref(l->to_lose);
	l->to_lose = NULL;
	if (!t->rules.storage || MUTATED(VOTELOSES)) lose_all(l, mp, ejector_newly_lost(mp));
	lose_dropped(l, mp);
	if (given_up) lose(l, mp, given_up);
	if (!transition_is_prepared(t)) return;
	lose_all(l, mp, has_data);
	remember_has_data(l, mp, has_data);
}

bool lost_servers_are_stale(struct managed_pool *mp)
{
	const struct state_transition *t = mp->state.transition;
	const struct spec *options = options_in_force(mp);
	enum phase lead = transition_lead(t->rules.phases);
	bool ends = lead == PHASE_DRAIN || lead == PHASE_DRAIN_R;
	bool stale = false;
	if (t->rules.storage || options->mode != MODE_CACHE || options->on_rejoin != REJOIN_FLUSH ||
	    !(t->back || ends))
		return false;
	for (uint32_t i = 0; i < mp->body->pools[0].server_count; i++) {
		const struct server_spec *s = &mp->body->pools[0].servers[i];
		if (transition_is_lost(&t->rules, s->ring_name)) stale |= !ejector_try_empty(mp, s);
	}
	return stale;
}

void lost_servers_take_back(struct managed_pool *mp, struct state_transition *t)
{
	struct transition_rules *r = &t->rules;
	for (uint32_t i = r->lost_count; !r->storage && i-- > 0;) {
		if (!ejector_has_emptied(mp, r->lost[i]) || !ejector_is_well(mp, r->lost[i]))
			continue;
		free(r->lost[i]);
		r->lost[i] = r->lost[--r->lost_count];
	}
}

void lost_servers_forget_emptied(struct managed_pool *mp, const struct transition_choice *c)
{
	const struct state_transition *t = mp->state.transition;
	enum phase from = transition_lead(t->rules.phases), to = transition_lead(c->phases);
	bool ends = to != from && (to == PHASE_DRAIN || to == PHASE_DRAIN_R);
	if (c->take_lost || c->back != t->back || ends) ejector_forget_emptied(mp);
}

json_t *lost_servers_with_data(const struct lost_servers *l, const struct managed_pool *mp)
{
	return l->has_data_epoch == mp->state.epoch ? l->has_data : NULL;
}

void lost_servers_forget(struct lost_servers *l)
{
	json_decref(l->to_lose);
	json_decref(l->has_data);
	*l = (struct lost_servers){ 0 };
}

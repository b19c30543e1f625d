#include "agent/coordinate/lost_servers.h"

#include <stdlib.h>

#include "agent/coordinate/ejector.h"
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

void lost_servers_find(struct lost_servers *l, struct managed_pool *mp, const char *given_up,
		       const json_t *has_data)
{
	const struct state_transition *t = mp->state.transition;
	json_decref(l->to_lose);
	l->to_lose = NULL;
	for (uint32_t i = 0; MUTATED(VOTELOSES) && i < mp->body->pools[0].server_count; i++) {
		const char *server = mp->body->pools[0].servers[i].ring_name;
		if (t->dirty && ejector_finds_bad(mp, server)) lose(l, mp, server);
	}
	if (given_up) lose(l, mp, given_up);
	if (!transition_is_prepared(t)) return;
	lose_all(l, mp, has_data);
	remember_has_data(l, mp, has_data);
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

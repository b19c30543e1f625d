/* all.c - routes that ask all children at once: AllSyncRoute, AllAsyncRoute, AllInitialRoute,
 * AllFastestRoute and AllMajorityRoute. */
#include "proxy/routes/types/common_values.h"

/* Keys that share a server in each child fail together, so one answer can stand for all. */
static uint32_t group_by_servers(const struct tree_route *t, const struct ask *ask)
{
	uint64_t owners = 0;
	for (uint32_t i = 0; i < t->count; i++) owners = tree_add_owner(owners, t->to[i], ask);
	return tree_group_of(owners);
}

/* Redis commands of several keys reach the handle whole, without legs. */
static uint32_t sync_group(const struct tree_route *t, const struct ask *ask)
{
	return ask->info->merge == MERGE_VALUES ? group_by_servers(t, ask) : LEG_ALONE;
}

static void sync_send_group(const struct tree_route *t, struct request *req, uint32_t group,
			    const struct route *to)
{
	(void)group, (void)to;
	if (req->key_count > 1) common_values_send(t, req);
	else fan_begin(t, req);
}

const struct handle_type all_sync_handle = {
	.begin = fan_ask_all,
	.on_answer = fan_answer_when_all_have,
	.key_use = KEY_USE_NONE,
	.leg_group = sync_group,
	.prefers_one_group = true,
	.send_leg = sync_send_group,
	.asks_several = true,
	.reasons = { "to all, the worst answer counts", "to all, the worst answer counts" },
};

static void async_begin(struct fan *f)
{
	struct request *parent = f->parent;
	for (uint32_t i = 0; i < f->by->count; i++) fan_ask(f, i, FAN_IGNORED);
	f->parent = NULL;
	tree_say_empty(f->by, parent);
}

const struct handle_type all_async_handle = {
	.begin = async_begin,
	.asks_several = true,
	.reasons = { "to all, nobody waits", "to all, nobody waits" },
};

static void send_group(const struct tree_route *t, struct request *req, uint32_t group,
		       const struct route *to)
{
	(void)group, (void)to;
	fan_begin(t, req);
}

/* Only the first one's answer matters. */
static void initial_begin(struct fan *f)
{
	for (uint32_t i = 0; i < f->by->count; i++)
		fan_ask(f, i, i == 0 ? FAN_AWAITED : FAN_IGNORED);
}

const struct handle_type all_initial_handle = {
	.begin = initial_begin,
	.on_answer = fan_answer,
	.key_use = KEY_USE_NONE,
	.leg_group = group_by_servers,
	.send_leg = send_group,
	.asks_several = true,
	.reasons = { "to all, this answer counts", "to all, nobody waits" },
};

/* The client gets its answer before all children have answered, so it may not hear of a failure. */
static void race_begin(struct fan *f)
{
	f->is_unheard = true;
	fan_ask_all(f);
}

static void fastest_on_answer(struct fan *f, const struct answer *a)
{
	if (class_of(a) != CLASS_FAILED || f->pending == 0) fan_answer(f, a);
}

const struct handle_type all_fastest_handle = {
	.begin = race_begin,
	.on_answer = fastest_on_answer,
	.key_use = KEY_USE_NONE,
	.leg_group = group_by_servers,
	.send_leg = send_group,
	.asks_several = true,
	.reasons = { "to all, the fastest counts", "to all, the fastest counts" },
};

static void majority_on_answer(struct fan *f, const struct answer *a)
{
	const enum answer_class class = class_of(a);
	fan_keep(f, a);
	if (f->kept[class].count > f->by->count / 2) fan_answer_kept(f, class);
	else if (f->pending == 0) {
		enum answer_class most = CLASS_FAILED;
		for (enum answer_class i = CLASS_FAILED; i-- > CLASS_HIT;)
			if (f->kept[i].count > f->kept[most].count) most = i;
		fan_answer_kept(f, most);
	}
}

const struct handle_type all_majority_handle = {
	.begin = race_begin,
	.on_answer = majority_on_answer,
	.asks_several = true,
	.reasons = { "to all, the majority counts", "to all, the majority counts" },
};

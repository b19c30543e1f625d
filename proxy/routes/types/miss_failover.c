/* miss_failover.c - MissFailoverRoute: ask one child after the other until the key is found. */
#include "proxy/routes/types/first_read.h"

struct miss_request {
	uint32_t child; /* the child that was asked last */
};

static uint32_t miss_failover_choose(const struct tree_route *t, const struct ask *ask)
{
	const enum route_kind kind = route_kind_of(t, ask->info);
	return kind == ROUTE_GETS || kind == ROUTE_DELETES ? SEES_ITSELF : 0;
}

static void ask_child(struct fan *f, uint32_t child)
{
	f->has_other_way = child + 1 < f->by->count;
	fan_ask(f, child, FAN_AWAITED);
}

static void miss_failover_begin(struct fan *f)
{
	ask_child(f, 0);
}

static void miss_failover_on_answer(struct fan *f, const struct answer *a)
{
	struct miss_request *m = fan_state(f);
	const bool wants_best = f->by->spec->options.miss_failover.prefers_miss;
	/* An "unconfirmed" error means that the child has run the request, or may have run it. For
	 * example, a delete may have removed its key in that child. The delete would then be a hit,
	 * and must not go on to the next child. So return the error. */
	if (err_is_unconfirmed(a->err)) {
		fan_answer(f, a);
		return;
	}
	/* A storage pool that has failed may have the key, so the client gets that failure in place
	 * of another child's miss or delete. */
	if (class_of(a) == CLASS_FAILED && tree_has_storage(f->by->to[m->child])) fan_keep(f, a);
	if (wants_best && class_of(a) == CLASS_MISS) fan_keep(f, a);
	const bool has_failed = f->kept[CLASS_FAILED].count > 0;
	if (has_failed && route_kind_of(f->by, f->info) == ROUTE_DELETES)
		fan_answer_kept(f, CLASS_FAILED);
	else if (class_of(a) != CLASS_HIT && m->child + 1 < f->by->count) ask_child(f, ++m->child);
	else if (class_of(a) != CLASS_HIT && has_failed) fan_answer_kept(f, CLASS_FAILED);
	else if (class_of(a) == CLASS_FAILED && f->kept[CLASS_MISS].count > 0)
		fan_answer_kept(f, CLASS_MISS);
	else fan_answer(f, a);
}

static void miss_failover_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
				   const struct route *to)
{
	(void)child;
	first_read_send(t, req, to, (struct first_read_rule){ .after_miss = true });
}

const struct handle_type miss_failover_handle = {
	.choose = miss_failover_choose,
	.fan_state_bytes = sizeof(struct miss_request),
	.begin = miss_failover_begin,
	.on_answer = miss_failover_on_answer,
	.key_use = KEY_USE_NONE,
	.leg_child = first_read_leg_child,
	.send_leg = miss_failover_send_leg,
	.takes_redis_keys_singly = true,
	.asks_several = true,
	.reasons = { "asked first", "after a miss" },
};

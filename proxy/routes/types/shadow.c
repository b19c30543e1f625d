/* shadow.c - ShadowRoute: a second child gets copies of requests, and nobody waits for it. */
#include <stdlib.h>

#include "proxy/routes/fan.h"

/* In the order of strcmp(). */
static int compare_with_listed(const void *key, const void *listed)
{
	const struct slice a = *(const struct slice *)key, b = slice_of(*(char *const *)listed);
	const int order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);
	return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

static bool is_listed(const struct tree_route *t, struct slice key)
{
	const struct route_spec *s = t->spec;
	key = hash_cut_apply(key, tree_cut(t));
	return bsearch(&key, s->options.shadow.listed.keys, s->options.shadow.listed.count,
		       sizeof(*s->options.shadow.listed.keys), compare_with_listed);
}

static bool is_in_range(const struct tree_route *t, struct slice key)
{
	const struct route_spec *s = t->spec;
	if (s->options.shadow.listed.keys && !is_listed(t, key)) return false;
	if (s->options.shadow.keys[0] <= 0 && s->options.shadow.keys[1] >= 1) return true;
	const double at =
	    hash_spooky32(hash_cut_apply(key, tree_cut(t)), 0) / ((double)UINT32_MAX + 1);
	return at >= s->options.shadow.keys[0] && at < s->options.shadow.keys[1];
}

/* Does a ShadowRoute send such a request twice? */
static bool is_shadowed(const struct tree_route *t, const struct ask *ask)
{
	const struct route_spec *s = t->spec;
	if (!is_in_range(t, ask->key)) return false;
	if (s->options.shadow.fraction == 0) return false;
	if (s->options.shadow.servers[0] == 0 && s->options.shadow.servers[1] == UINT32_MAX)
		return true;
	const uint32_t server = tree_server(t->to[0], ask);
	return server >= s->options.shadow.servers[0] && server < s->options.shadow.servers[1];
}

static uint32_t shadow_choose(const struct tree_route *t, const struct ask *ask)
{
	return is_shadowed(t, ask) ? SEES_ITSELF : 0;
}

static void shadow_begin(struct fan *f)
{
	const double fraction = f->by->spec->options.shadow.fraction;
	fan_ask(f, 0, FAN_AWAITED);
	f->is_extra = true;
	if (fraction >= 1 || (double)core_random(f->core) / (double)UINT64_MAX < fraction)
		fan_ask(f, 1, FAN_IGNORED);
}

static uint32_t shadow_leg_child(const struct tree_route *t, const struct ask *ask,
				 struct slice *key_out)
{
	*key_out = ask->key;
	/* With a smaller fraction, each key draws a lot of its own. */
	return t->spec->options.shadow.fraction >= 1 ? 0 : t->count;
}

static void shadow_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
			    const struct route *to)
{
	struct fan *f = fan_new(t, req);
	fan_ask_leg(f, child, to, f->head);
	f->is_extra = true;
	fan_ask_keys(f, 1, FAN_IGNORED);
}

const struct handle_type shadow_handle = {
	.choose = shadow_choose,
	.is_up = tree_first_is_up,
	.begin = shadow_begin,
	.on_answer = fan_answer,
	.leg_child = shadow_leg_child,
	.send_leg = shadow_send_leg,
	.reasons = { NULL, "shadow, nobody waits" },
};

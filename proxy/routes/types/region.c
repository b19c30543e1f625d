/* region.c - PrefixRoute: the routing prefix of a key, "/region/cluster/", chooses the children. */
#include <stdio.h>

#include "common/base/memory.h"
#include "proxy/routes/fan.h"
#include "proxy/routes/shortcuts.h"
#include "proxy/routes/tree_trace.h"

struct region_state {
	uint32_t default_child;
};

static void region_init(struct tree_route *t)
{
	struct region_state *state = t->state;
	state->default_child = route_child_by_word(t->spec, t->spec->options.region.default_prefix);
}

static uint32_t default_child(const struct tree_route *t)
{
	const struct region_state *state = t->state;
	return state->default_child;
}

static uint32_t region_choose(const struct tree_route *t, const struct ask *ask)
{
	return hash_routing_prefix(ask->key).n > 0 ? SEES_ITSELF : default_child(t);
}

/* Does the region `name` fit the pattern? A "*" stands for any text without a slash. */
static bool region_fits(struct slice pattern, const char *name)
{
	const char *p = pattern.p, *end = pattern.p + pattern.n;
	/* Behind the last star of this part, and where the text that the star stands for ends. */
	const char *star = NULL, *star_end = NULL;
	while (*name && p < end) {
		if (*p == '*') {
			star = ++p;
			star_end = name;
		} else if (*p == *name) {
			if (*p == '/') star = NULL;
			p++, name++;
		} else if (star && *star_end != '/') {
			p = star;
			name = ++star_end;
		} else {
			return false;
		}
	}
	return !*name && p == end;
}

/* Several regions may have the same route, which must get a request only once. Is `child` not yet
 * in the list `asked`? Then it is added. */
static bool region_is_new(const struct route *child, struct slice key, struct scratch *asked)
{
	const struct tree_route *t = tree_of(child);
	const uint32_t i =
	    t && t->spec->type == ROUTE_PREFIX ? route_child_by_prefix(t->spec, key) : UINT32_MAX;
	if (t && i < t->count) child = t->to[i];
	for (size_t at = 0; at < asked->n; at += sizeof(child))
		if (memcmp(asked->p + at, &child, sizeof(child)) == 0) return false;
	scratch_put(asked, &child, sizeof(child));
	return true;
}

/* Who gets keys with an unknown prefix: `/region/fallback/`, or the default; t->count: nobody. */
static uint32_t region_instead(const struct tree_route *t, struct slice region)
{
	char fallback[300];
	const int bytes = (int)strcspn(region.p + 1, "/");
	snprintf(fallback, sizeof(fallback), "/%.*s/fallback/", bytes, region.p + 1);
	for (uint32_t i = 0; i < t->count; i++)
		if (strcmp(t->spec->children[i].when, fallback) == 0) return i;
	return t->spec->options.region.unknown == UNKNOWN_PREFIX_DEFAULT ? default_child(t)
									 : t->count;
}

/* Of the children that a prefix fits, the one whose answer counts: the default one, else the first
 * in the same region as the default, else the first in the file. t->count: none fits. */
static uint32_t region_nearest(const struct tree_route *t, struct slice prefix)
{
	const char *own = t->spec->children[default_child(t)].when;
	const size_t region_bytes = strcspn(own + 1, "/") + 2;
	uint32_t first = t->count;
	if (region_fits(prefix, own)) return default_child(t);
	for (uint32_t i = 0; i < t->count; i++) {
		const char *name = t->spec->children[i].when;
		if (!region_fits(prefix, name)) continue;
		if (strncmp(name, own, region_bytes) == 0) return i;
		if (first == t->count) first = i;
	}
	return first;
}

static void region_begin(struct fan *f)
{
	const struct tree_route *t = f->by;
	struct scratch head = { 0 }, asked = { 0 };
	enum fan_wait wait = FAN_AWAITED;
	const struct slice region = hash_routing_prefix(f->key);
	const struct slice key = { f->key.p + region.n, f->key.n - region.n };
	if (!mc_put_key(f->info, f->head, f->key, key, &head)) {
		fan_ask(f, default_child(t), wait);
		return;
	}
	f->region = f->prefix = region;
	f->key = key;
	const bool has_star = memchr(region.p, '*', region.n) != NULL;
	/* A failover may hide from the client that a server of the nearest site missed a purge. */
	f->is_unheard |= has_star && mc_group(f->info) == OP_UPDATE_LIKE;
	const uint32_t nearest = region_nearest(t, region);
	for (uint32_t i = 0; nearest < t->count && i <= t->count; i++) {
		const uint32_t child = i == 0 ? nearest : i - 1;
		if ((i > 0 && child == nearest) ||
		    !region_fits(f->region, t->spec->children[child].when) ||
		    (has_star && !region_is_new(t->to[child], key, &asked)))
			continue;
		fan_send(f, child, wait, f->info, scratch_slice(&head), f->body, f->in);
		wait = FAN_IGNORED;
	}
	const uint32_t child = f->pending == 0 ? region_instead(t, f->region) : t->count;
	if (child < t->count)
		fan_send(f, child, wait, f->info, scratch_slice(&head), f->body, f->in);
	scratch_fini(&head);
	scratch_fini(&asked);
	if (f->pending > 0) return;
	tree_say_error(f->parent, TREE_NO_PREFIX);
	fan_free(f);
}

static bool region_takes_alike(const struct tree_route *t, const struct slice *keys, uint32_t step,
			       uint32_t count)
{
	(void)t;
	for (; count > 0; count--, keys += step)
		if (may_have_prefix(*keys)) return false;
	return true;
}

static uint32_t region_leg_child(const struct tree_route *t, const struct ask *ask,
				 struct slice *key_out)
{
	const struct slice region = hash_routing_prefix(ask->key);
	*key_out = (struct slice){ ask->key.p + region.n, ask->key.n - region.n };
	for (uint32_t i = 0; i < t->count; i++)
		if (slice_eq(region, slice_of(t->spec->children[i].when))) return i;
	return t->count;
}

static void region_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
			    const struct route *to)
{
	struct fan *f = fan_new(t, req);
	struct scratch head = { 0 };
	f->region = f->prefix = hash_routing_prefix(f->key);
	f->key.p += f->region.n;
	f->key.n -= f->region.n;
	mc_cut_keys(f->info, f->head, f->region.n, &head);
	fan_ask_leg(f, child, to, scratch_slice(&head));
	scratch_fini(&head);
}

static char *region_explain(const struct tree_route *t, uint32_t child, const struct ask *ask)
{
	const char *when = t->spec->children[child].when;
	const struct slice region = hash_routing_prefix(ask->key);
	if (region.n == 0) return xasprintf("default prefix %s", when);
	return xasprintf("%s %s", region_fits(region, when) ? "prefix" : "unknown prefix, so",
			 when);
}

/* The child whose answer counts comes first. */
static void region_trace(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	const struct slice region = hash_routing_prefix(ask->key);
	const struct slice key = { ask->key.p + region.n, ask->key.n - region.n };
	uint32_t first = region.n > 0 ? region_nearest(t, region) : default_child(t);
	if (first == t->count && region.n > 0) first = region_instead(t, region);
	if (first < t->count) trace_child(t, first, ask, key, children);
	for (uint32_t i = 0; region.n > 0 && i < t->count; i++)
		if (i != first && region_fits(region, t->spec->children[i].when))
			trace_child(t, i, ask, key, children);
}

const struct handle_type region_handle = {
	.state_bytes = sizeof(struct region_state),
	.init = region_init,
	.choose = region_choose,
	.begin = region_begin,
	.on_answer = fan_answer_renamed,
	.shortcut = region_choose,
	.takes_alike = region_takes_alike,
	.leg_child = region_leg_child,
	.send_leg = region_send_leg,
	.asks_several = true,
	.explain = region_explain,
	.trace = region_trace,
};

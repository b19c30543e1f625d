/* select.c - routes that only choose one child, which then gets the request unchanged: HashRoute,
 * RandomRoute, HostIdRoute, PrefixSelectorRoute, OperationSelectorRoute and RoutingGroupRoute. */
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/tree_trace.h"
#include "proxy/routes/types/host.h"

/* --- by the key's hash, by chance, by the host ----------------------------------------------- */

static uint32_t hash_choose(const struct tree_route *t, const struct ask *ask)
{
	const struct route_spec *s = t->spec;
	return route_hash_choose(&s->options.hash.function, hash_cut_apply(ask->key, tree_cut(t)),
				 s->options.hash.salt);
}

const struct handle_type hash_handle = {
	.choose = hash_choose,
	.reasons = { "by the key's hash", "by the key's hash" },
};

static uint32_t random_choose(const struct tree_route *t, const struct ask *ask)
{
	return (uint32_t)((ask->lot ? ask->lot : core_random(ask->view->core)) % t->count);
}

const struct handle_type random_handle = {
	.choose = random_choose,
	.reasons = { "at random", "at random" },
	.trace = trace_all_children,
};

struct host_id_state {
	uint32_t child;
};

static void host_id_init(struct tree_route *t)
{
	struct host_id_state *state = t->state;
	state->child = (uint32_t)(host_number(t->spec->options.host_id.salt) % t->count);
}

static uint32_t host_id_choose(const struct tree_route *t, const struct ask *ask)
{
	const struct host_id_state *state = t->state;
	(void)ask;
	return state->child;
}

const struct handle_type host_id_handle = {
	.state_bytes = sizeof(struct host_id_state),
	.init = host_id_init,
	.choose = host_id_choose,
	.key_use = KEY_USE_NONE,
	.shortcut = host_id_choose,
	.reasons = { "chosen for this host", "chosen for this host" },
};

/* --- by the beginning of the key ------------------------------------------------------------- */

struct prefix_choice {
	struct slice prefix; /* not empty */
	uint32_t child;
};

struct prefix_state {
	struct prefix_choice *choices; /* sorted by first byte, and then longest first */
	uint16_t starts[257];	       /* for each first byte, the index of its first choice */
	uint32_t otherwise;
};

static int prefix_compare(const void *a, const void *b)
{
	const struct slice x = ((const struct prefix_choice *)a)->prefix,
			   y = ((const struct prefix_choice *)b)->prefix;
	if (x.p[0] != y.p[0]) return (uint8_t)x.p[0] - (uint8_t)y.p[0];
	return (x.n < y.n) - (x.n > y.n);
}

static void prefix_init(struct tree_route *t)
{
	struct prefix_state *state = t->state;
	uint32_t count = 0;
	state->choices = xcalloc(t->count + 1, sizeof(*state->choices));
	state->otherwise = route_child_by_prefix(t->spec, SLICE(""));
	for (uint32_t i = 0; i < t->count; i++) {
		const char *when = t->spec->children[i].when;
		if (!when || !when[0]) continue;
		state->choices[count++] = (struct prefix_choice){ slice_of(when), i };
		state->starts[(uint8_t)when[0] + 1]++;
	}
	qsort(state->choices, count, sizeof(*state->choices), prefix_compare);
	for (unsigned byte = 0; byte < 256; byte++) state->starts[byte + 1] += state->starts[byte];
}

static void prefix_fini(struct tree_route *t)
{
	const struct prefix_state *state = t->state;
	free(state->choices);
}

/* Prefixes are short, so a call of memcmp() would cost more than the comparison itself. This
 * function compares 4 bytes at a time, because the compiler inlines a memcmp() of that size. */
static inline bool has_prefix(struct slice key, struct slice prefix)
{
	const size_t n = prefix.n;
	if (key.n < n) return false;
	if (n < 4)
		return key.p[0] == prefix.p[0] && key.p[n / 2] == prefix.p[n / 2] &&
		       key.p[n - 1] == prefix.p[n - 1];
	if (memcmp(key.p + n - 4, prefix.p + n - 4, 4) != 0) return false;
	for (size_t at = 0; at + 4 < n; at += 4)
		if (memcmp(key.p + at, prefix.p + at, 4) != 0) return false;
	return true;
}

/* A faster version of route_child_by_prefix(), with the same results. */
static inline uint32_t child_by_prefix(const struct prefix_state *state, struct slice key)
{
	if (key.n == 0) return state->otherwise;
	const uint16_t *range = &state->starts[(uint8_t)key.p[0]];
	for (uint32_t i = range[0]; i < range[1]; i++)
		if (has_prefix(key, state->choices[i].prefix)) return state->choices[i].child;
	return state->otherwise;
}

static uint32_t prefix_choose(const struct tree_route *t, const struct ask *ask)
{
	return child_by_prefix(t->state, ask->key);
}

static bool prefix_takes_alike(const struct tree_route *t, const struct slice *keys, uint32_t step,
			       uint32_t count)
{
	const struct prefix_state *state = t->state;
	const uint32_t child = child_by_prefix(state, *keys);
	for (; count > 0; count--, keys += step)
		if (child_by_prefix(state, *keys) != child) return false;
	return true;
}

static char *prefix_explain(const struct tree_route *t, uint32_t child, const struct ask *ask)
{
	const char *when = t->spec->children[child].when;
	(void)ask;
	return when ? xasprintf("key begins with %s", when) : xstrdup("wildcard");
}

const struct handle_type prefix_handle = {
	.state_bytes = sizeof(struct prefix_state),
	.init = prefix_init,
	.fini = prefix_fini,
	.choose = prefix_choose,
	.takes_alike = prefix_takes_alike,
	.explain = prefix_explain,
};

/* --- by the command -------------------------------------------------------------------------- */

struct policy_state {
	uint16_t *child_by_op; /* the child for each command of the protocol; t->count: none */
};

static void policy_init(struct tree_route *t,
			const char *(*word_of)(const struct codec *, const struct op_info *))
{
	const struct codec *codec = t->base.pool->codec;
	struct policy_state *state = t->state;
	state->child_by_op = xcalloc(codec->op_count, sizeof(*state->child_by_op));
	for (uint32_t op = 0; op < codec->op_count; op++)
		state->child_by_op[op] =
		    (uint16_t)route_child_by_word(t->spec, word_of(codec, codec->op(op)));
}

static void policy_fini(struct tree_route *t)
{
	const struct policy_state *state = t->state;
	free(state->child_by_op);
}

static uint32_t policy_child(const struct tree_route *t, const struct op_info *info)
{
	const struct policy_state *state = t->state;
	return state->child_by_op[info->id];
}

static char *policy_explain(const struct tree_route *t, uint32_t child, const struct ask *ask)
{
	const char *when = t->spec->children[child].when;
	(void)ask;
	return when ? xasprintf("policy for %s", when) : xstrdup("default policy");
}

static const char *operation_word(const struct codec *codec, const struct op_info *info)
{
	(void)codec;
	return info->name;
}

static void operation_init(struct tree_route *t)
{
	policy_init(t, operation_word);
}

static uint32_t operation_choose(const struct tree_route *t, const struct ask *ask)
{
	return policy_child(t, tree_is_redis(t) ? ask->info : mc_plain_op(ask->info, ask->head));
}

static uint32_t operation_shortcut(const struct tree_route *t, const struct ask *ask)
{
	/* A command can have a shortcut, a precomputed path (../shortcuts.h), only if all its
	 * requests go to the same child. That does not hold for memcached's `ms` and `ma`: their
	 * flags decide whether they act as `set` or `add`, or as `incr` or `decr`. */
	const bool has_modes =
	    !tree_is_redis(t) && (ask->info->id == MC_MS || ask->info->id == MC_MA);
	return has_modes ? t->count : operation_choose(t, ask);
}

/* Chooses the children for a command that goes to all servers, such as FLUSHDB. If a policy names
 * the command explicitly, returns that policy's child. Otherwise returns t->count, which means all
 * children. */
static uint32_t operation_child_for_all(const struct tree_route *t, const struct op_info *info)
{
	const uint32_t i = policy_child(t, info);
	return i < t->count && t->spec->children[i].when ? i : t->count;
}

const struct handle_type operation_handle = {
	.state_bytes = sizeof(struct policy_state),
	.init = operation_init,
	.fini = policy_fini,
	.choose = operation_choose,
	.key_use = KEY_USE_NONE,
	.shortcut = operation_shortcut,
	.child_for_all = operation_child_for_all,
	.explain = policy_explain,
};

static const char *group_word(const struct codec *codec, const struct op_info *info)
{
	static const char *const groups[] = { [OP_GET_LIKE] = "get_like",
					      [OP_UPDATE_LIKE] = "update_like",
					      [OP_DELETE_LIKE] = "delete_like",
					      [OP_ARITHMETIC_LIKE] = "arithmetic_like",
					      [OP_NO_GROUP] = "" };

	return groups[codec->group(info)];
}

static void group_init(struct tree_route *t)
{
	policy_init(t, group_word);
}

static uint32_t group_choose(const struct tree_route *t, const struct ask *ask)
{
	return policy_child(t, ask->info);
}

const struct handle_type group_handle = {
	.state_bytes = sizeof(struct policy_state),
	.init = group_init,
	.fini = policy_fini,
	.choose = group_choose,
	.key_use = KEY_USE_NONE,
	.shortcut = group_choose,
	.explain = policy_explain,
};

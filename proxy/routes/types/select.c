/* select.c - routes that choose one child and never see the request: HashRoute, RandomRoute,
 * HostIdRoute, PrefixSelectorRoute, OperationSelectorRoute and RoutingGroupRoute. */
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
	.shortcut = host_id_choose,
	.reasons = { "chosen for this host", "chosen for this host" },
};

/* --- by the beginning of the key ------------------------------------------------------------- */

static uint32_t prefix_choose(const struct tree_route *t, const struct ask *ask)
{
	return route_child_by_prefix(t->spec, ask->key);
}

static char *prefix_explain(const struct tree_route *t, uint32_t child, const struct ask *ask)
{
	const char *when = t->spec->children[child].when;
	(void)ask;
	return when ? xasprintf("key begins with %s", when) : xstrdup("wildcard");
}

const struct handle_type prefix_handle = {
	.choose = prefix_choose,
	.explain = prefix_explain,
};

/* --- by the command -------------------------------------------------------------------------- */

struct policy_state {
	uint16_t *child_by_op; /* for each operation of the codec; t->count: none */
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
	/* What these meta commands stand for depends on their flags. */
	const bool has_modes =
	    !tree_is_redis(t) && (ask->info->id == MC_MS || ask->info->id == MC_MA);
	return has_modes ? t->count : operation_choose(t, ask);
}

/* Only a policy that names the command counts, not the default policy. */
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
	.shortcut = group_choose,
	.explain = policy_explain,
};

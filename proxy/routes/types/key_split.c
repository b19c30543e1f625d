/* key_split.c - KeySplitRoute: a hot key has several copies, and each host uses one of them. */
#include "proxy/routes/fan.h"
#include "proxy/routes/tree_trace.h"
#include "proxy/routes/types/host.h"

struct key_split_state {
	uint32_t own_copy;
};

static void key_split_init(struct tree_route *t)
{
	struct key_split_state *state = t->state;
	state->own_copy = (uint32_t)(host_number(NULL) % t->spec->options.key_split.copies);
}

static uint32_t own_copy(const struct tree_route *t)
{
	const struct key_split_state *state = t->state;
	return state->own_copy;
}

static bool asks_all_copies(const struct route_spec *s, const struct op_info *info,
			    struct slice head)
{
	switch (mc_plain_op(info, head)->id) {
	case MC_DELETE: return true;
	case MC_SET: return s->options.key_split.writes_all;
	case MC_GET: return s->options.key_split.reads_all;
	default: return false;
	}
}

/* The first copy has the key's own name, and so has one whose name would be too long. */
static uint32_t choose_copy(const struct tree_route *t, const struct ask *ask)
{
	enum { SUFFIX_MAX = 5 }; /* "::999" */
	const bool is_plain = own_copy(t) == 0 && !asks_all_copies(t->spec, ask->info, ask->head);
	return is_plain || ask->key.n + SUFFIX_MAX > MC_KEY_MAX ? 0 : SEES_ITSELF;
}

static void name_copy(struct slice key, uint32_t copy, struct scratch *out)
{
	scratch_puts(out, key);
	if (copy > 0) scratch_printf(out, "::%u", copy);
}

static void copy_ask(struct fan *f, uint32_t copy)
{
	struct scratch key = { 0 };
	name_copy(f->key, copy, &key);
	fan_ask_renamed(f, 0, scratch_slice(&key), fan_ask);
	scratch_fini(&key);
}

static void copies_begin(struct fan *f)
{
	const struct route_spec *s = f->by->spec;
	for (uint32_t i = 0; i < s->options.key_split.copies; i++)
		if (i == own_copy(f->by) || asks_all_copies(s, f->info, f->head)) copy_ask(f, i);
	if (f->pending > 0) return;
	tree_say_error(f->parent, "KeySplitRoute: a key in base64 is not supported");
	fan_free(f);
}

/* A value from any of them is good. Else all have to be told, and some may not have had the key. */
static void copy_on_answer(struct fan *f, const struct answer *a)
{
	fan_keep(f, a);
	if (class_of(a) == CLASS_HIT && mc_group(f->info) == OP_GET_LIKE) fan_answer(f, a);
	else if (f->pending > 0) return;
	else if (f->kept[CLASS_FAILED].count > 0) fan_answer_kept(f, CLASS_FAILED);
	else fan_answer_kept(f, f->kept[CLASS_HIT].count > 0 ? CLASS_HIT : CLASS_MISS);
}

static void copies_on_answer(struct fan *f, const struct answer *a)
{
	fan_rename_answer(f, a, copy_on_answer);
}

/* Each copy that such a request goes to. */
static void trace_copies(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	const bool all = asks_all_copies(t->spec, ask->info, ask->head);
	for (uint32_t i = 0; i < t->spec->options.key_split.copies; i++) {
		struct scratch key = { 0 };
		if (i != own_copy(t) && !all) continue;
		name_copy(ask->key, i, &key);
		const struct slice name = scratch_slice(&key);
		json_array_append_new(children,
				      route_tree_trace(t->to[0], ask->info, &name, ask->view));
		scratch_fini(&key);
	}
}

const struct handle_type key_split_handle = {
	.state_bytes = sizeof(struct key_split_state),
	.init = key_split_init,
	.choose = choose_copy,
	.begin = copies_begin,
	.on_answer = copies_on_answer,
	.asks_several = true,
	.trace = trace_copies,
};

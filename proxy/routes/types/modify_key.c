/* modify_key.c - ModifyKeyRoute and KeepPrefixRoute: servers know a key by another name. */
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/routes/fan.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/tree_trace.h"

static void put_modified_key(const void *spec, struct slice key, struct scratch *out)
{
	struct scratch name = { 0 };
	route_modify_key(spec, key, &name);
	resp_put_bulk(out, scratch_slice(&name));
	scratch_fini(&name);
}

/* Append the request with the new names; a transaction has several commands. False: the reply to
 * one of them would name keys. */
static bool put_modified(const struct fan *f, struct scratch *out)
{
	struct parser p = { .learnt = f->core->parser.learnt };
	struct slice rest = f->head;
	struct command cmd;
	bool is_good = true;
	while (is_good && resp_next_command(&p, &f->parent->pool->limits, &rest, &cmd)) {
		is_good = !resp_returns_keys(cmd.info->id);
		resp_put_renamed(&p, &cmd, put_modified_key, f->by->spec, out);
	}
	parser_fini(&p);
	return is_good;
}

static void redis_key_begin(struct fan *f)
{
	const struct slice own_key = f->key;
	struct parser p = { 0 };
	struct command cmd;
	struct scratch head = { 0 };
	if (!put_modified(f, &head)) {
		tree_say_error(
		    f->parent,
		    "a command whose reply names keys is not supported behind a ModifyKeyRoute");
	} else if (!multi_read_again(f->parent, scratch_slice(&head), &p, &cmd) ||
		   cmd.error.n > 0) {
		tree_say_error(f->parent, "ModifyKeyRoute: invalid key");
	} else {
		f->key = cmd.key;
		fan_send(f, 0, FAN_AWAITED, f->info, scratch_slice(&head), f->body, f->in);
		f->key = own_key;
	}
	parser_fini(&p);
	scratch_fini(&head);
	if (f->pending == 0) fan_free(f);
}

/* Ask the child for `key`, which may be the client's own. `error`: the answer to an invalid key. */
static void ask_for(struct fan *f, struct slice key, const char *error)
{
	if (slice_eq(key, f->key)) {
		fan_ask(f, 0, FAN_AWAITED);
	} else if (!fan_ask_renamed(f, 0, key, fan_ask)) {
		tree_say_error(f->parent, error);
		fan_free(f);
	}
}

static uint32_t key_choose(const struct tree_route *t, const struct ask *ask)
{
	const struct route_spec *s = t->spec;
	const char *prefix = s->options.key.prefix, *replaced = s->options.key.replaced;
	/* Redis: other keys than the first may need a new name. */
	if (tree_is_redis(t) || s->options.key.suffix || s->options.key.routing_prefix)
		return SEES_ITSELF;
	if (replaced && slice_begins(ask->key, slice_of(replaced))) return SEES_ITSELF;
	return prefix && !slice_begins(ask->key, slice_of(prefix)) ? SEES_ITSELF : 0;
}

static void key_begin(struct fan *f)
{
	const struct route_spec *s = f->by->spec;
	struct scratch key = { 0 };
	if (tree_is_redis(f->by)) {
		redis_key_begin(f);
		return;
	}
	if (s->options.key.routing_prefix) f->prefix = slice_of(s->options.key.routing_prefix);
	route_modify_key(s, f->key, &key);
	ask_for(f, scratch_slice(&key), "ModifyKeyRoute: invalid key");
	scratch_fini(&key);
}

/* memcached keys stay together if they only get a prefix, and then share a server. */
static uint32_t key_leg_group(const struct tree_route *t, const struct ask *ask)
{
	const union route_options *o = &t->spec->options;
	const struct slice prefix = slice_of(o->key.prefix ? o->key.prefix : "");
	char name[MC_KEY_MAX];
	if (tree_is_redis(t) || o->key.suffix || o->key.routing_prefix || o->key.replaced ||
	    o->key.in_place || prefix.n + ask->key.n > sizeof(name) || ask->info->id == MC_GAT ||
	    ask->info->id == MC_GATS) /* a longer line of `gat` may be too long for the server */
		return LEG_ALONE;
	struct ask renamed = *ask;
	memcpy(mempcpy(name, prefix.p, prefix.n), ask->key.p, ask->key.n);
	renamed.key = (struct slice){ name, prefix.n + ask->key.n };
	return tree_group_of(tree_add_owner(0, t->to[0], &renamed));
}

static void key_send_leg(const struct tree_route *t, struct request *req, uint32_t group,
			 const struct route *to)
{
	const char *prefix = t->spec->options.key.prefix;
	struct fan *f = fan_new(t, req);
	const struct slice own_key = f->key;
	struct slice *words = xcalloc(f->key_count + 1, sizeof(*words));
	const uint32_t count = mc_split_keys(f->info, f->head, f->key_count, words);
	struct scratch head = { 0 };
	(void)group, (void)to;
	f->added = strlen(prefix);
	scratch_puts(&head, words[0]);
	for (uint32_t i = 1; i < count; i++) {
		scratch_puts(&head, SLICE(" "));
		scratch_put(&head, prefix, f->added);
		scratch_puts(&head, words[i]);
	}
	scratch_puts(&head, SLICE("\r\n"));
	f->key = (struct slice){ head.p + words[0].n + 1, f->added + own_key.n };
	fan_send(f, 0, FAN_AWAITED, f->info, scratch_slice(&head), f->body, f->in);
	f->key = own_key;
	scratch_fini(&head);
	free(words);
}

static void key_trace(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	struct scratch key = { 0 };
	route_modify_key(t->spec, ask->key, &key);
	trace_child(t, 0, ask, scratch_slice(&key), children);
	scratch_fini(&key);
}

const struct handle_type key_handle = {
	.choose = key_choose,
	.begin = key_begin,
	.on_answer = fan_answer_renamed,
	.leg_group = key_leg_group,
	.send_leg = key_send_leg,
	.asks_several = true,
	.trace = key_trace,
};

static void keep_prefix_begin(struct fan *f)
{
	struct scratch key = { 0 };
	scratch_puts(&key, f->prefix);
	scratch_puts(&key, f->key);
	ask_for(f, scratch_slice(&key), "KeepPrefixRoute: invalid key");
	scratch_fini(&key);
}

const struct handle_type keep_prefix_handle = {
	.is_up = tree_first_is_up,
	.begin = keep_prefix_begin,
	.on_answer = fan_answer_renamed,
};

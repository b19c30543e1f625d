/* tree_redis.c - what routes do in another way above pools of Redis.
 *
 * A pool's own route knows best how its servers share a request with several keys: it may be a
 * transaction, or keys may be moving. So requests are only split by where handles and pools are
 * entered, and each pool gets its part as a whole command. */
#include <stdio.h>

#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/tree_fan.h"

/* --- several keys in one request ----------------------------------------------------------- */

/* Where the requests for a key enter: a pool, or a handle that has to see them. */
static const struct route *find_entry(const struct route *r, const struct command *cmd, uint32_t i,
				      const struct snapshot_view *view, uint64_t lot)
{
	const struct ask ask = { .info = cmd->info,
				 .key = command_key(cmd, i),
				 .head = cmd->head,
				 .view = view,
				 .lot = lot };
	return tree_descend(r, &ask);
}

/* A read may find some keys on servers that are up, and has to look for the others elsewhere. */
static bool wants_parts(const struct route *to, const struct op_info *info)
{
	const struct tree_route *t = tree_of(to);
	if (!t || info->route != OP_SPLIT) return false;
	return t->base.per_key || (info->access == OP_READ && route_fails_over(t->spec->type));
}

bool redis_send_all(const struct tree_route *t, struct request *req, const struct command *cmd)
{
	const uint32_t i = t->spec->type == ROUTE_OPERATION ? t->by_op[cmd->info->id] : t->count;
	if (cmd->info->id == RESP_DBSIZE) {
		fan_say_error(
		    req, "'dbsize' is not supported behind a route, but by a listener of the pool");
		return true;
	}
	/* An OperationSelectorRoute that names the command sends it to that child alone. Else it is
	 * for all pools below. */
	if (i == t->count || !t->spec->children[i].when) return false;
	if (tree_of(t->to[i]) && tree_of(t->to[i])->count == 0) route_send(t->to[i], req);
	else multi_send(req->view->core, t->to[i], req, cmd);
	return true;
}

bool redis_send_keys(const struct route *r, struct request *req, const struct command *cmd)
{
	struct core *core = req->view->core;
	const uint64_t lot = core_random(core);
	const struct route *to = find_entry(r, cmd, 0, req->view, lot);
	uint32_t same = 1;
	while (same < cmd->key_count && find_entry(r, cmd, same, req->view, lot) == to) same++;
	if (same < cmd->key_count && cmd->info->route == OP_SAME)
		request_fail_later(core, req, ERR_CROSS_SLOT, NULL);
	else if (same < cmd->key_count || wants_parts(to, cmd->info)) return false;
	else if (tree_of(to)) route_send(to, req);
	else multi_send(core, to, req, cmd);
	return true;
}

void redis_locate_keys(const struct route *r, const struct command *cmd,
		       const struct snapshot_view *view, const struct route **out)
{
	const uint64_t lot = core_random(view->core);
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		const struct route *to = find_entry(r, cmd, i, view, lot);
		const struct ask ask = { .info = cmd->info,
					 .key = command_key(cmd, i),
					 .head = cmd->head,
					 .view = view };
		if (!tree_of(to)) out[i] = pool_leg(view->core, to);
		else out[i] = wants_parts(to, cmd->info) ? tree_find_leg(to, &ask) : to;
	}
}

/* --- requests of a route's own --------------------------------------------------------------- */

/* Send these words, which have `key` as their only key, to the child. */
static void tell(struct fan *f, uint32_t child, enum fan_wait wait, enum resp_id id,
		 struct slice key, const struct slice *words, uint32_t count)
{
	const struct slice own_key = f->key;
	const uint32_t own_count = f->key_count;
	struct scratch text = { 0 };
	resp_put_head(&text, '*', count);
	for (uint32_t i = 0; i < count; i++) resp_put_bulk(&text, words[i]);
	f->key = key;
	f->key_count = 1;
	fan_send(f, child, wait, &resp_command_at(id)->op, scratch_slice(&text),
		 (struct slice){ 0 }, NULL);
	f->key = own_key;
	f->key_count = own_count;
	scratch_fini(&text);
}

/* --- lifetimes ------------------------------------------------------------------------------- */

/* As EXPIRE with LT, which servers before 7.0 do not know. */
#define SHORTEN                                     \
	"local left = redis.call('PTTL', KEYS[1]) " \
	"if left == -1 or left > ARGV[1] * 1000 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end"

/* May it leave an existing value alone? Clients take locks that way, and one that fails to get a
 * lock must not renew it. */
static bool may_keep_value(const struct command *cmd)
{
	static const char *const conditions[] = { "nx", "ifeq", "ifne", "ifdeq", "ifdne" };
	for (uint32_t i = 3; cmd->info->id == RESP_SET && i < cmd->argc; i++)
		for (size_t k = 0; k < sizeof(conditions) / sizeof(conditions[0]); k++)
			if (resp_is(cmd->argv[i], conditions[k])) return true;
	return cmd->info->id == RESP_SETNX || cmd->info->id == RESP_MSETNX ||
	       cmd->info->id == RESP_HSETNX;
}

static void limit_key(struct fan *f, uint32_t child, struct slice key, bool only_shortens)
{
	const struct route_spec *s = f->by->spec;
	char text[16];
	snprintf(text, sizeof(text), "%d", route_exptime(s));
	const struct slice seconds = slice_of(text);
	if (only_shortens && route_exptime(s) != 0)
		tell(f, child, FAN_FOLLOWS, RESP_EVAL, key,
		     (struct slice[]){ SLICE("EVAL"), SLICE(SHORTEN), SLICE("1"), key, seconds },
		     5);
	else if (route_exptime(s) != 0)
		tell(f, child, FAN_FOLLOWS, RESP_EXPIRE, key,
		     (struct slice[]){ SLICE("EXPIRE"), key, seconds }, 3);
	else if (!only_shortens)
		tell(f, child, FAN_FOLLOWS, RESP_PERSIST, key,
		     (struct slice[]){ SLICE("PERSIST"), key }, 2);
}

/* Command by command: a transaction may only read some of its keys. */
void redis_limit_lifetimes(struct fan *f, uint32_t child)
{
	struct parser p = { .learnt = f->core->parser.learnt };
	struct slice rest = f->head;
	struct command cmd;
	while (resp_next_command(&p, &f->parent->pool->limits, &rest, &cmd)) {
		if (!tree_sets_lifetime(f->by, cmd.info)) continue;
		const bool only_shortens = route_only_shortens(f->by->spec) || may_keep_value(&cmd);
		for (uint32_t i = 0; i < cmd.key_count; i++)
			limit_key(f, child, command_key(&cmd, i), only_shortens);
	}
	parser_fini(&p);
}

void redis_check_lifetime(const struct fan *f, const struct request *req, const struct answer *a)
{
	if (class_of(a) != CLASS_FAILED) return;
	metric_add(&req->pool->stats->slots[f->core->index].m[POOL_lifetimes_failed], 1);
	/* A server that is down has its own line in the log. */
	if (a->err || a->bytes.n < 3) return;
	log_warn("a key keeps its own lifetime, as the server has refused that of the route: %.*s",
		 (int)a->bytes.n - 3, a->bytes.p + 1);
}

/* --- other names for keys -------------------------------------------------------------------- */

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

void redis_key_begin(struct fan *f)
{
	const struct slice own_key = f->key;
	struct parser p = { 0 };
	struct command cmd;
	struct scratch head = { 0 };
	if (!put_modified(f, &head)) {
		fan_say_error(
		    f->parent,
		    "a command whose reply names keys is not supported behind a ModifyKeyRoute");
	} else if (!multi_read_again(f->parent, scratch_slice(&head), &p, &cmd) ||
		   cmd.error.n > 0) {
		fan_say_error(f->parent, "ModifyKeyRoute: invalid key");
	} else {
		f->key = cmd.key;
		fan_send(f, 0, FAN_AWAITED, f->info, scratch_slice(&head), f->body, f->in);
		f->key = own_key;
	}
	parser_fini(&p);
	scratch_fini(&head);
	if (f->pending == 0) fan_free(f);
}

/* --- cold and warm --------------------------------------------------------------------------- */

/* The value in the reply to a GET, or to an MGET of one key. */
static struct slice value_of(struct slice reply)
{
	size_t head_bytes = 0;
	uint64_t count;
	if (!resp_array(reply, &head_bytes, &count)) head_bytes = 0;
	return resp_text((struct slice){ reply.p + head_bytes, reply.n - head_bytes });
}

void redis_warm_up_on_answer(struct fan *f, const struct answer *a)
{
	enum { COLD, WARM };
	const uint32_t exptime = f->by->spec->numbers[WARM_EXPTIME];
	const bool is_of_cold = f->next++ == COLD;
	char seconds[16];
	/* An error like WRONGTYPE means that the cold child has the key. */
	if (is_of_cold && (class_of(a) == CLASS_MISS || fan_error_of(f, a) != ROUTE_ERROR_MAX)) {
		fan_ask(f, WARM, FAN_AWAITED);
		return;
	}
	const struct slice value =
	    !is_of_cold && class_of(a) == CLASS_HIT ? value_of(a->bytes) : (struct slice){ 0 };
	snprintf(seconds, sizeof(seconds), "%u", exptime);
	if (value.p)
		tell(f, COLD, FAN_IGNORED, RESP_SET, f->key,
		     (struct slice[]){ SLICE("SET"), f->key, value, SLICE("NX"), SLICE("EX"),
				       slice_of(seconds) },
		     exptime > 0 ? 6 : 4);
	fan_answer(f, a);
}

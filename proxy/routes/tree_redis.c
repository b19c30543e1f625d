/* tree_redis.c - several keys in one request of Redis, above several pools.
 *
 * A pool's own route knows best how its servers share such a request: it may be a transaction, or
 * keys may be moving. So requests are only split by where handles and pools are entered, and each
 * pool gets its part as a whole command. */
#include "common/proto/codec_resp.h"
#include "proxy/multi.h"
#include "proxy/routes/tree_handle.h"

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
	return t->base.per_key || (info->access == OP_READ && (t->spec->type == ROUTE_FAILOVER ||
							       t->spec->type == ROUTE_LATEST));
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

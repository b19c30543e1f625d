#include "proxy/redis/transaction/key_tags.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/gather.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/rename.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/session/replies.h"

/* The result of comparing several keys with the first one. */
struct compared_keys {
	struct core *core;
	const struct route *entry;
	struct slice first; /* first.p is NULL until a key is added */
	bool has_other_tag, has_other_server;
};

static const struct route *server_of(const struct compared_keys *set, struct slice key)
{
	return dual_locate_owner(set->entry, key, &set->core->rng);
}

static void compared_keys_add(struct compared_keys *set, struct slice key)
{
	const struct hash_cut *cut = &set->entry->pool->spec->cut;
	if (!set->first.p) set->first = key;
	if (set->has_other_server ||
	    slice_eq(hash_cut_apply(key, cut), hash_cut_apply(set->first, cut)))
		return;
	set->has_other_tag = true;
	set->has_other_server = server_of(set, key) != server_of(set, set->first);
}

static bool needs_one_tag(const struct route *entry)
{
	return entry->pool->spec->keys_together == KEYS_TOGETHER_TAG;
}

static bool compared_keys_refuses(const struct compared_keys *set, struct client_conn *c,
				  const struct op_info *info)
{
	if (!set->has_other_tag) return false;
	if (set->entry->pool->slots && set->entry == set->entry->pool->root &&
	    !needs_one_tag(set->entry)) {
		if (set->has_other_server)
			client_say(c, info, transaction_cross_slot(set->entry->pool));
		return set->has_other_server;
	}
	if (!needs_one_tag(set->entry)) {
		if (!set->has_other_server) client_count(c, POOL_keys_by_chance, 1);
		return false;
	}
	client_say(c, info,
		   SLICE("-CROSSSLOT Keys in request don't hash to the same slot: with the pool's "
			 "option 'keys_together: tag' they need the same hash tag\r\n"));
	return true;
}

/* True if all keys of the command must be on one server. It is false for BLPOP and similar commands
 * outside a transaction, because the proxy pops from each key separately. */
static bool needs_one_server(const struct client_conn *c, const struct op_info *info)
{
	if (info->route != OP_LOCAL) return info->route == OP_SAME;
	return info->local == LOCAL_WAIT &&
	       (c->session.in_transaction || info->id == RESP_BLMOVE ||
		info->id == RESP_BRPOPLPUSH || info->id == RESP_XREAD_BLOCK ||
		info->id == RESP_XREADGROUP_BLOCK);
}

bool client_refuses_keys_apart(struct client_conn *c, const struct route *entry,
			       const struct command *cmd)
{
	struct compared_keys set = { .core = &c->worker->core, .entry = entry };
	if (entry->pool->codec->protocol != PROTOCOL_REDIS || !needs_one_server(c, cmd->info) ||
	    rename_crosses_servers(c, entry, cmd->info))
		return false;
	/* If the whole transaction will run on one server, do not check its commands one by one.
	 * EXEC checks all their keys together, and adds to `keys_by_chance` only once. */
	if (c->session.in_transaction && !needs_one_tag(entry) &&
	    !transaction_runs_per_server(c, entry))
		return false;
	for (uint32_t i = 0; i < cmd->key_count; i++) compared_keys_add(&set, command_key(cmd, i));
	if (!compared_keys_refuses(&set, c, cmd->info)) return false;
	client_spoil_transaction(c);
	return true;
}

bool client_refuses_exec_apart(struct client_conn *c, const struct route *entry,
			       const struct command *exec)
{
	const struct transaction *t = c->transaction;
	if (!t || (t->keys < 2 && !c->guard) || transaction_runs_per_server(c, entry)) return false;
	struct compared_keys set = { .core = &c->worker->core, .entry = entry };
	struct parser p = { .learnt = set.core->parser.learnt };
	struct command cmd;
	for (uint32_t i = 0; c->guard && i < c->guard->count; i++)
		for (struct slice rest = scratch_slice(&c->guard->servers[i].keys); rest.n > 0;)
			compared_keys_add(&set, resp_text(resp_next_value(&rest)));
	struct slice rest = buf_slice(t->text);
	while (resp_next_command(&p, &entry->pool->limits, &rest, &cmd))
		for (uint32_t i = 0; i < cmd.key_count; i++)
			compared_keys_add(&set, command_key(&cmd, i));
	parser_fini(&p);
	return compared_keys_refuses(&set, c, exec->info);
}

#include "proxy/redis/all_servers.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/inquiry.h"
#include "proxy/redis/keys.h"
#include "proxy/redis/leaves.h"
#include "proxy/redis/replica_config.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/multi_all.h"
#include "proxy/session/replies.h"
#include "proxy/session/worker_state.h"
#include "proxy/stats/since_reset.h"

/* Refuse FLUSHALL if the option `databases` maps some database numbers to other pools. FLUSHALL
 * promises to flush every database that the client can SELECT. It would have to flush those other
 * pools too, but a command must not affect any pool other than its own. */
static bool refuse_flushall(struct client_conn *c, const struct command *cmd)
{
	const struct route *home = worker_entry(c->worker, c->home);
	if (cmd->info->id != RESP_FLUSHALL || !home) return false;
	const struct pool_spec *spec = home->pool->spec;
	for (uint32_t i = 0; i < spec->database_count; i++) {
		if (!spec->databases[i].pool) continue;
		client_say(c, cmd->info,
			   SLICE("-ERR 'flushall' is not supported by this proxy: other databases "
				 "are other pools; FLUSHDB deletes the keys of this one\r\n"));
		return true;
	}
	return false;
}

static bool changes_info(const struct op_info *info)
{
	return info->id == RESP_FLUSHALL || info->id == RESP_FLUSHDB ||
	       info->id == RESP_CONFIG_SET || info->id == RESP_CONFIG_RESETSTAT;
}

/* Forget the cached INFO even after an error, because some servers may have changed. The proxy's
 * own counters are reset only if CONFIG RESETSTAT has succeeded on the servers. */
static void on_info_changed(struct frame *f, struct request *req, const struct answer *a)
{
	if (req->info->id == RESP_CONFIG_RESETSTAT && !a->err && a->kind != REPLY_ERROR)
		since_reset_begin(req->pool->stats);
	inquiries_forget(req->view->core);
	client_on_answer(f, req, a);
}

static void change_info(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct request *req = client_request(c, entry, cmd, NULL);
	req->bottom.reply = on_info_changed;
	c->holds |= HOLD_STEPS; /* hold the client's next commands, so that they see the change */
	multi_send(&c->worker->core, entry, req, cmd);
}

bool client_all_answer(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	if (entry->pool->codec->protocol != PROTOCOL_REDIS) return false;
	if (client_configure_replicas(c, entry, cmd)) return true;
	if (refuse_flushall(c, cmd)) return true;
	if (changes_info(cmd->info)) {
		change_info(c, entry, cmd);
		return true;
	}
	entry = leaves_entry(entry, cmd->info);
	const struct server_pool *pool = entry->pool;
	/* While keys move between servers, the sum of the servers' DBSIZE could count a key twice
	 * or not at all. So count the keys by scanning them. */
	if (cmd->info->id != RESP_DBSIZE || entry != pool->root || !pool->in_transition)
		return false;
	client_answer_keys(c, entry, cmd);
	return true;
}

bool client_all_refuse_queued(struct client_conn *c, const struct route *entry,
			      const struct command *cmd)
{
	if (refuse_flushall(c, cmd)) return true;
	struct all_plan plan;
	all_plan_init(&plan, entry, c->worker->core.view, cmd->info, cmd->head);
	const bool is_refused = plan.refusal.n > 0;
	if (is_refused) client_say(c, cmd->info, scratch_slice(&plan.refusal));
	all_plan_fini(&plan);
	return is_refused;
}

void client_all_put_transaction(struct core *core, const struct server_pool *pool,
				struct slice text, struct scratch *out)
{
	struct parser p = { .learnt = core->parser.learnt };
	struct command cmd;
	while (resp_next_command(&p, &pool->limits, &text, &cmd)) {
		if (cmd.info->id == RESP_CONFIG_RESETSTAT) since_reset_begin(pool->stats);
		if (changes_info(cmd.info)) inquiries_forget(core);
		all_put_command(pool, cmd.info, cmd.head, out);
	}
	parser_fini(&p);
}

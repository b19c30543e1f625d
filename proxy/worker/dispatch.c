#include "proxy/worker/dispatch.h"

#include "common/proto/redis/resp_commands.h"
#include "proxy/memcached/local.h"
#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/catalogs.h"
#include "proxy/redis/clients/across_pools.h"
#include "proxy/redis/clients/client_commands.h"
#include "proxy/redis/clients/database_fence.h"
#include "proxy/redis/clients/monitor.h"
#include "proxy/redis/clients/select.h"
#include "proxy/redis/hello.h"
#include "proxy/redis/inquiry.h"
#include "proxy/redis/keys.h"
#include "proxy/redis/leaves.h"
#include "proxy/redis/local.h"
#include "proxy/redis/prefix.h"
#include "proxy/redis/pubsub/pubsub.h"
#include "proxy/redis/read_only.h"
#include "proxy/redis/scan.h"
#include "proxy/redis/script_kill.h"
#include "proxy/redis/tracking/tracking.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/transaction.h"
#include "proxy/redis/transaction/wait_replicas.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/redis/used_databases.h"
#include "proxy/session/guesses.h"
#include "proxy/session/local.h"
#include "proxy/session/replies.h"
#include "proxy/worker/health_check.h"

/* Channels belong to all databases, so they are those of the pool that the client came to. */
static void answer_channels(struct client_conn *c, const struct command *cmd)
{
	const struct route *home = worker_entry(c->worker, c->home);
	if (!home) client_say(c, cmd->info, SLICE("-ERR the pool of this client was removed\r\n"));
	else if (cmd->info->local == LOCAL_SUBSCRIBE) client_subscribe(c, home, cmd);
	else client_publish(c, home, cmd);
}

void client_answer_nowhere(struct client_conn *c, const struct codec *codec,
			   const struct command *cmd)
{
	struct core *core = &c->worker->core;
	const bool redis = codec->protocol == PROTOCOL_REDIS;
	const char *code =
	    core->view->snapshot->dialect.failures_say_err ? "-ERR " : "-UNAVAILABLE ";
	client_spoil_transaction(c);
	if (redis && (cmd->info->id == RESP_EXEC || cmd->info->id == RESP_DISCARD))
		client_end_transaction(c);
	scratch_clear(&core->text);
	scratch_printf(&core->text, "%s%s\r\n", redis ? code : "SERVER_ERROR ", client_no_pool(c));
	if (!(cmd->flags & (CMD_NOREPLY | CMD_CLOSE)))
		client_say(c, cmd->info, scratch_slice(&core->text));
	if (cmd->flags & CMD_CLOSE) client_stop_reading(c);
}

bool client_answer_in_state(struct client_conn *c, const struct route *entry,
			    const struct command *cmd)
{
	struct session *s = &c->session;
	if (entry->pool->codec->protocol != PROTOCOL_REDIS) return false;
	session_count_muted(s);
	if (s->subscribed && client_answer_subscribed(c, cmd)) return true;
	const char *refusal = read_only_refusal(s, cmd->info);
	if (!refusal && s->meets_restore && entry == entry->pool->root)
		refusal = restore_refusal(s, entry->pool->spec, cmd);
	if (refusal) {
		client_spoil_transaction(c);
		client_say(c, cmd->info, slice_of(refusal));
		return true;
	}
	if (c->meets_fence && database_fence_refuses(c, entry, cmd)) return true;
	if (s->meets_split && across_pools_refuses(c, entry, cmd)) return true;
	if (!s->in_transaction) return client_answer_prefixed(c, entry, cmd);
	if (cmd->info->id == RESP_QUIT || cmd->info->id == RESP_RESET) {
		client_end_transaction(c);
		client_answer_local(c, entry, cmd);
	} else {
		client_answer_transaction(c, entry, cmd);
	}
	return true;
}

/* The reply is in core.text. */
static enum local_result ask_local_redis(struct client_conn *c, const struct route *entry,
					 const struct command *cmd)
{
	struct local_env env = client_begin_local(c, entry);
	env.catalog = catalog_of(c);
	if (cmd->info->local == LOCAL_INFO) env.pool_fails = health_check_fails(c, entry);
	if (cmd->info->local == LOCAL_HELLO) env.redis_version = client_hello_version(c);
	return local_redis(&env, cmd, &c->worker->core.text);
}

void client_answer_local(struct client_conn *c, const struct route *entry,
			 const struct command *cmd)
{
	struct core *core = &c->worker->core;
	const bool redis = entry->pool->codec->protocol == PROTOCOL_REDIS;
	if (redis) entry = leaves_entry(entry, cmd->info);
	if (redis && client_refuses_behind_route(c, entry, cmd)) return;
	switch (redis ? cmd->info->local : 0) {
	case LOCAL_TRANSACTION: client_answer_transaction(c, entry, cmd); return;
	case LOCAL_WAIT: client_wait(c, entry, cmd); return;
	case LOCAL_REPLICAS: client_await_replicas(c, entry, cmd); return;
	case LOCAL_SCAN: answer_scan(c, entry, cmd); return;
	case LOCAL_KEYS: client_answer_keys(c, entry, cmd); return;
	case LOCAL_SUBSCRIBE:
	case LOCAL_PUBLISH: answer_channels(c, cmd); return;
	case LOCAL_SCRIPT_KILL: client_kill_script(c, entry, cmd); return;
	case LOCAL_SELECT: answer_select(c, cmd); return;
	case LOCAL_CLIENT_TOUR: client_begin_tour(c, entry, cmd); return;
	case LOCAL_MONITOR: client_begin_monitor(c, cmd); return;
	case LOCAL_CLIENT_CACHING:
	case LOCAL_CLIENT_GETREDIR:
	case LOCAL_CLIENT_TRACKING:
	case LOCAL_CLIENT_TRACKINGINFO:
		if (tracking_answer(c, entry, cmd)) return;
		break;
	case LOCAL_PING:
		if (health_check_send_ping(c, entry, cmd)) return;
		break;
	case LOCAL_AUTH: entry = client_home(c, entry); break;
	case LOCAL_HELLO:
		if (client_refuses_hello(c, cmd)) return;
		entry = client_home(c, entry);
		break;
	case LOCAL_RESET:
		if (c->session.side_route) client_enter(c, c->listener); /* to leave that route */
		client_select(c, 0);
		entry = client_home(c, entry);
		client_end_subscriptions(c);
		client_end_monitor(c);
		tracking_switch_off(c);
		client_end_guard(c);
		break;
	default: break; /* local_redis() or local_mc() answers */
	}
	enum local_result r =
	    redis ? ask_local_redis(c, entry, cmd) : client_ask_local_mc(c, entry, cmd);
	if (r == LOCAL_ASK && inquiry_begin(c, entry, cmd, &core->text)) return;
	if (r == LOCAL_WRONG_PASSWORD) {
		client_tell_wrong_password(c, entry, cmd, scratch_slice(&core->text));
		return;
	}
	/* Who logs in as somebody else may not be let into the pool that he has selected before. */
	const bool enters =
	    redis && (cmd->info->local == LOCAL_AUTH || cmd->info->local == LOCAL_HELLO);
	const char *wrong =
	    enters && c->session.database != 0 ? client_select(c, c->session.database) : NULL;
	if (wrong) client_say(c, cmd->info, slice_of(wrong));
	else if (!(cmd->flags & CMD_NOREPLY)) client_say(c, cmd->info, scratch_slice(&core->text));
	if (enters) tracking_on_login(c);
	if (wrong || r == LOCAL_CLOSE) client_stop_reading(c);
}

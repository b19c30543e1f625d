#include "proxy/redis/local.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/redis/about.h"
#include "proxy/redis/info.h"
#include "proxy/redis/own_client.h"
#include "proxy/redis/reply.h"
#include "proxy/redis/users.h"

static void answer_reset(struct local_reply *a)
{
	struct session *s = a->env->session;
	session_fini(s);
	s->resp = 2;
	s->side_route = 0;
	s->in_transaction = false;
	s->muted &= MUTED_NOW;
	session_begin(s, a->env->pool);
	put_status(a, "RESET");
}

static void answer_ping(struct local_reply *a)
{
	if (a->cmd->argc == 1) put_status(a, "PONG");
	else if (a->cmd->argc == 2) resp_put_bulk(a->out, arg(a, 1));
	else put_error(a, "ERR wrong number of arguments for 'ping' command");
}

static void answer_echo(struct local_reply *a)
{
	resp_put_bulk(a->out, arg(a, 1));
}

static void answer_ok(struct local_reply *a)
{
	put_status(a, "OK");
}

/* A pool is one database, and clients see it as number 0 whatever its number on the servers. */
static void answer_time(struct local_reply *a)
{
	char text[24];
	put_array(a, 2);
	snprintf(text, sizeof(text), "%llu", (unsigned long long)(a->env->now_us / 1000000));
	put_bulk(a, text);
	snprintf(text, sizeof(text), "%llu", (unsigned long long)(a->env->now_us % 1000000));
	put_bulk(a, text);
}

static void answer_lolwut(struct local_reply *a)
{
	put_text(a, SLICE("Twinring " TWINRING_VERSION ", two rings to serve them all\n"));
}

static void answer_cluster(struct local_reply *a)
{
	put_error(a, "ERR This instance has cluster support disabled");
}

/* The command as redis has it, with one argument for each key that is told: "get" "user:1". */
static void put_slow_command(struct local_reply *a, const struct slow_request *r)
{
	struct scratch text = { 0 };
	const char *bar = strchr(r->info->name, '|'); /* "object|encoding" */
	size_t n = bar ? (size_t)(bar - r->info->name) : strlen(r->info->name);
	put_array(a, 1 + (bar != NULL) + (r->key_count > 0) + (r->key_count > 1));
	resp_put_bulk(a->out, (struct slice){ r->info->name, n });
	if (bar) put_bulk(a, bar + 1);
	noted_key_put(&r->key, &text);
	if (r->key_count > 0) resp_put_bulk(a->out, scratch_slice(&text));
	scratch_clear(&text);
	scratch_printf(&text, "... (%u more keys)", r->key_count - 1);
	if (r->key_count > 1) resp_put_bulk(a->out, scratch_slice(&text));
	scratch_fini(&text);
}

static void put_slowlog(struct local_reply *a, uint64_t most)
{
	struct slow_request *list = xcalloc(NOTABLE_SLOW, sizeof(*list));
	uint32_t count = notable_slow(a->env->notable, list);
	if (count > most) count = (uint32_t)most;
	put_array(a, count);
	for (uint32_t i = 0; i < count; i++) {
		char client[NET_NAME_MAX];
		net_addr_name(&list[i].client.address, client);
		put_array(a, 6);
		put_int(a, (int64_t)list[i].id);
		put_int(a, (int64_t)(list[i].at_ms / 1000));
		put_int(a, (int64_t)list[i].took_us);
		put_slow_command(a, &list[i]);
		put_bulk(a, client);
		put_bulk(a, list[i].client.name);
	}
	free(list);
}

static void answer_slowlog_get(struct local_reply *a)
{
	int64_t count = 10;
	if (a->cmd->argc > 3)
		put_error(a, "ERR unknown subcommand or wrong number of arguments for 'get'. Try "
			     "SLOWLOG HELP.");
	else if (a->cmd->argc == 3 && (!arg_integer(arg(a, 2), &count) || count < -1))
		put_error(a, "ERR count should be greater than or equal to -1");
	else put_slowlog(a, count < 0 ? NOTABLE_SLOW : (uint64_t)count);
}

static void answer_slowlog_len(struct local_reply *a)
{
	put_int(a, notable_slow_count(a->env->notable));
}

static void answer_slowlog_reset(struct local_reply *a)
{
	notable_reset_slow(a->env->notable);
	put_status(a, "OK");
}

/* LATENCY tells of the same slow requests as SLOWLOG. To Redis they are the event "command". */
static const char latency_event[] = "command";

static void answer_latency_history(struct local_reply *a)
{
	struct slow_request *list = xcalloc(NOTABLE_SLOW, sizeof(*list));
	bool known = slice_eq(arg(a, 2), slice_of(latency_event));
	uint32_t count = known ? notable_slow(a->env->notable, list) : 0;
	put_array(a, count);
	while (count-- > 0) { /* the oldest first */
		put_array(a, 2);
		put_int(a, (int64_t)(list[count].at_ms / 1000));
		put_int(a, (int64_t)(list[count].took_us / 1000));
	}
	free(list);
}

static void answer_latency_latest(struct local_reply *a)
{
	struct slow_request *list = xcalloc(NOTABLE_SLOW, sizeof(*list));
	uint32_t count = notable_slow(a->env->notable, list);
	uint64_t longest_us = 0;
	for (uint32_t i = 0; i < count; i++)
		if (list[i].took_us > longest_us) longest_us = list[i].took_us;
	put_array(a, count > 0);
	if (count > 0) {
		put_array(a, 4);
		put_bulk(a, latency_event);
		put_int(a, (int64_t)(list[0].at_ms / 1000));
		put_int(a, (int64_t)(list[0].took_us / 1000));
		put_int(a, (int64_t)(longest_us / 1000));
	}
	free(list);
}

/* Returns how many events were forgotten. */
static void answer_latency_reset(struct local_reply *a)
{
	bool meant = a->cmd->argc == 2;
	for (uint32_t i = 2; i < a->cmd->argc; i++)
		meant |= slice_eq(arg(a, i), slice_of(latency_event));
	bool any = meant && notable_slow_count(a->env->notable) > 0;
	if (any) notable_reset_slow(a->env->notable);
	put_int(a, any);
}

static void answer_whoami(struct local_reply *a)
{
	put_bulk(a, session_user_name(a->env->session, a->env->pool));
}

static void (*const answers[LOCAL_MAX])(struct local_reply *a) = {
	[LOCAL_ACL_WHOAMI] = answer_whoami,
	[LOCAL_AUTH] = answer_auth,
	[LOCAL_CLIENT_CACHING] = answer_client_caching,
	[LOCAL_CLIENT_CAPA] = answer_ok, /* a server need not use what a client is able to do */
	[LOCAL_CLIENT_GETNAME] = answer_client_getname,
	[LOCAL_CLIENT_GETREDIR] = answer_client_getredir,
	[LOCAL_CLIENT_ID] = answer_client_id,
	[LOCAL_CLIENT_INFO] = answer_client_info,
	[LOCAL_CLIENT_REPLY] = answer_client_reply,
	[LOCAL_CLIENT_SETINFO] = answer_client_setinfo,
	[LOCAL_CLIENT_SETNAME] = answer_client_setname,
	[LOCAL_CLIENT_SWITCH] = answer_client_switch,
	[LOCAL_CLIENT_TRACKING] = answer_client_tracking,
	[LOCAL_CLIENT_TRACKINGINFO] = answer_client_trackinginfo,
	[LOCAL_CLUSTER] = answer_cluster,
	[LOCAL_COMMAND] = answer_command,
	[LOCAL_COMMAND_COUNT] = answer_command_count,
	[LOCAL_COMMAND_DOCS] = answer_command_docs,
	[LOCAL_COMMAND_GETKEYS] = answer_command_getkeys,
	[LOCAL_COMMAND_GETKEYSANDFLAGS] = answer_command_getkeysandflags,
	[LOCAL_COMMAND_INFO] = answer_command_info,
	[LOCAL_COMMAND_LIST] = answer_command_list,
	[LOCAL_CONFIG_GET] = answer_config_get,
	[LOCAL_ECHO] = answer_echo,
	[LOCAL_HELLO] = answer_hello,
	[LOCAL_HELP] = answer_help,
	[LOCAL_INFO] = answer_info,
	[LOCAL_LATENCY_HISTORY] = answer_latency_history,
	[LOCAL_LATENCY_LATEST] = answer_latency_latest,
	[LOCAL_LATENCY_RESET] = answer_latency_reset,
	[LOCAL_LOLWUT] = answer_lolwut,
	[LOCAL_PING] = answer_ping,
	[LOCAL_QUIT] = answer_ok,
	[LOCAL_RESET] = answer_reset,
	[LOCAL_ROLE] = answer_role,
	[LOCAL_SLOWLOG_GET] = answer_slowlog_get,
	[LOCAL_SLOWLOG_LEN] = answer_slowlog_len,
	[LOCAL_SLOWLOG_RESET] = answer_slowlog_reset,
	[LOCAL_TIME] = answer_time,
};

enum local_result local_redis(struct local_env *env, const struct command *cmd, struct scratch *out)
{
	struct local_reply a = { .env = env, .cmd = cmd, .out = out };
	answers[cmd->info->local](&a);
	if (a.wrong_password) return LOCAL_WRONG_PASSWORD;
	if (a.ask_servers) return LOCAL_ASK;
	return cmd->info->local == LOCAL_QUIT ? LOCAL_CLOSE : LOCAL_ANSWERED;
}

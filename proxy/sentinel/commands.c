#include "proxy/sentinel/commands.h"

#include <unistd.h>

#include "common/base/clock.h"
#include "proxy/redis/info.h"
#include "proxy/redis/local.h"
#include "proxy/redis/users.h"
#include "proxy/sentinel/queries.h"

typedef unsigned long long ull;

/* --- INFO ---------------------------------------------------------------------------------- */

static void section_server(const struct sentinel_request *r, struct scratch *text)
{
	char version[REDIS_VERSION_BYTES];
	const uint64_t uptime_s = (clock_now_us() - r->figures->started_us) / 1000000;
	local_version_text(&(struct local_env){ 0 }, version);
	scratch_printf(text,
		       "redis_version:%s\r\nredis_mode:sentinel\r\nserver_mode:sentinel\r\n"
		       "twinring_version:%s\r\nprocess_id:%ld\r\nrun_id:%s\r\ntcp_port:%u\r\n"
		       "uptime_in_seconds:%llu\r\nuptime_in_days:%llu\r\n",
		       version, TWINRING_VERSION, (long)getpid(), r->announcer->id,
		       r->figures->port, (ull)uptime_s, (ull)(uptime_s / 86400));
}

static void section_clients(const struct sentinel_request *r, struct scratch *text)
{
	scratch_printf(text, "connected_clients:%llu\r\n", (ull)r->figures->client_count);
}

static void section_stats(const struct sentinel_request *r, struct scratch *text)
{
	scratch_printf(text, "total_connections_received:%llu\r\ntotal_commands_processed:%llu\r\n",
		       (ull)r->figures->connection_count, (ull)r->figures->command_count);
}

static void section_sentinel(const struct sentinel_request *r, struct scratch *text)
{
	const struct announcer *a = r->announcer;
	scratch_printf(text,
		       "sentinel_masters:%u\r\nsentinel_tilt:0\r\n"
		       "sentinel_tilt_since_seconds:-1\r\nsentinel_total_tilt:0\r\n"
		       "sentinel_running_scripts:0\r\nsentinel_scripts_queue_length:0\r\n"
		       "sentinel_simulate_failure_flags:0\r\n",
		       a->spec->master_count);
	for (uint32_t i = 0; i < a->spec->master_count; i++) {
		const struct announced_master *m = &a->masters[i];
		const struct address_ping *p = m->current;
		scratch_printf(
		    text, "master%u:name=%s,status=%s,address=%s:%u,slaves=%u,sentinels=%u\r\n", i,
		    m->spec->name, p->state == PING_DOWN ? "sdown" : "ok", p->endpoint->host,
		    p->endpoint->port, m->spec->replicas.count, announcer_count_others(a) + 1);
	}
}

static void answer_sentinel_info(const struct sentinel_request *r, struct local_reply *a)
{
	static const struct {
		const char *name, *title;
		void (*write)(const struct sentinel_request *r, struct scratch *text);
	} sections[] = {
		{ "server", "Server", section_server },
		{ "clients", "Clients", section_clients },
		{ "stats", "Stats", section_stats },
		{ "sentinel", "Sentinel", section_sentinel },
	};
	struct scratch text = { 0 };
	for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
		if (!info_wants_section(a->cmd, sections[i].name)) continue;
		scratch_printf(&text, "%s# %s\r\n", text.n > 0 ? "\r\n" : "", sections[i].title);
		sections[i].write(r, &text);
	}
	put_text(a, scratch_slice(&text));
	scratch_fini(&text);
}

/* --- the other commands -------------------------------------------------------------------- */

static void answer_sentinel_role(const struct announcer *announcer, struct local_reply *a)
{
	put_array(a, 2);
	put_bulk(a, "sentinel");
	put_array(a, announcer->spec->master_count);
	for (uint32_t i = 0; i < announcer->spec->master_count; i++)
		put_bulk(a, announcer->spec->masters[i].name);
}

/* False: a subscriber may send this command, and it is answered as usual. */
static bool answer_subscriber(struct local_reply *a)
{
	const struct op_info *info = a->cmd->info;
	if (info->local == LOCAL_SUBSCRIBE || info->id == RESP_QUIT) return false;
	if (info->id != RESP_PING) {
		put_error(a,
			  "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
			  "QUIT / RESET are allowed in this context",
			  info->id == RESP_NOT_KNOWN ? "sentinel" : info->name);
		return true;
	}
	if (a->cmd->argc > 2) return false;
	put_array(a, 2);
	put_bulk(a, "pong");
	resp_put_bulk(a->out, a->cmd->argc == 2 ? arg(a, 1) : SLICE(""));
	return true;
}

static enum local_result answer_known(const struct sentinel_request *r, struct local_reply *a)
{
	switch (a->cmd->info->id) {
	case RESP_AUTH:
	case RESP_HELLO:
	case RESP_PING:
	case RESP_QUIT:
	case RESP_CLIENT_CAPA:
	case RESP_CLIENT_GETNAME:
	case RESP_CLIENT_ID:
	case RESP_CLIENT_SETINFO:
	case RESP_CLIENT_SETNAME: return local_redis(a->env, a->cmd, a->out);
	case RESP_INFO: answer_sentinel_info(r, a); break;
	case RESP_ROLE: answer_sentinel_role(r->announcer, a); break;
	case RESP_SUBSCRIBE:
	case RESP_PSUBSCRIBE: subscriptions_add(&r->client->subscriptions, a); break;
	case RESP_UNSUBSCRIBE:
	case RESP_PUNSUBSCRIBE: subscriptions_remove(&r->client->subscriptions, a); break;
	case RESP_NOT_KNOWN: queries_answer(r->announcer, a); break;
	default:
		put_error(a, "ERR '%s' is not supported by this proxy's Sentinel listener",
			  a->cmd->info->name);
	}
	return LOCAL_ANSWERED;
}

/* Clients detect a Sentinel by its error for other commands, such as SELECT. */
static bool is_known_verb(struct slice verb)
{
	static const char *const verbs[] = {
		"sentinel",  "ping",	   "auth",	  "hello",	  "client",  "info", "role",
		"subscribe", "psubscribe", "unsubscribe", "punsubscribe", "publish", "quit"
	};
	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
		if (resp_is(verb, verbs[i])) return true;
	return false;
}

enum local_result sentinel_answer(const struct sentinel_request *r, struct scratch *out)
{
	struct command *cmd = r->cmd;
	struct session *s = &r->client->session;
	/* AUTH and HELLO take their user and password from a pool. */
	const struct pool_spec login = { .protocol = PROTOCOL_REDIS,
					 .auth_user = r->announcer->spec->user,
					 .auth_password = r->announcer->password };
	struct local_env env = {
		.session = s, .pool = &login, .client_id = r->client->id, .is_sentinel = true
	};
	struct local_reply a = { .env = &env, .cmd = cmd, .out = out };
	/* The codec's table has no row for SENTINEL, so it has refused that command. */
	const bool is_query = resp_is(cmd->argv[0], "sentinel");
	if (!is_known_verb(cmd->argv[0])) resp_refuse_unknown(r->parser, cmd);
	if (!is_query && cmd->info->route == OP_REFUSED) {
		scratch_puts(out, cmd->error);
		return LOCAL_ANSWERED;
	}
	if (!s->unlimited) session_begin(s, &login);
	if (is_query && !s->unlimited) {
		scratch_puts(out, SLICE(NOAUTH_REPLY));
		return LOCAL_ANSWERED;
	}
	if (!local_redis_may(s, &login, cmd, out)) return LOCAL_ANSWERED;
	if (r->client->subscriptions.count > 0 && s->resp == 2 && answer_subscriber(&a))
		return LOCAL_ANSWERED;
	return answer_known(r, &a);
}

void sentinel_session_fini(struct sentinel_session *s)
{
	session_fini(&s->session);
	subscriptions_fini(&s->subscriptions);
}

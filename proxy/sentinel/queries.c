#include "proxy/sentinel/queries.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/client/sentinel_probe.h"
#include "common/model/pool/advice.h"

struct query {
	struct local_reply *reply;
	const struct announcer *announcer;
	const struct announced_master *master; /* the one that the command names, or NULL */
};

/* --- descriptions -------------------------------------------------------------------------- */

/* Each description has all of Sentinel's fields, because some libraries demand them. A field that
 * means nothing for a proxy is 0 or empty. */

static void put_field(const struct query *q, const char *name, const char *value)
{
	put_bulk(q->reply, name);
	put_bulk(q->reply, value);
}

static void put_number(const struct query *q, const char *name, uint64_t value)
{
	char digits[24];
	snprintf(digits, sizeof(digits), "%llu", (unsigned long long)value);
	put_field(q, name, digits);
}

static void put_ms_since(const struct query *q, const char *name, uint64_t since_us)
{
	put_number(q, name, since_us != 0 ? (clock_now_us() - since_us) / 1000 : 0);
}

/* Begin a description, which has `more` fields after these. */
static void put_instance(const struct query *q, const struct address_ping *p, const char *role,
			 const char *name, const char *run_id, uint32_t more)
{
	enum { COMMON_FIELDS = 11 };
	const bool is_down = p->state == PING_DOWN;
	const uint32_t down_after_ms = q->announcer->spec->down_after_ms;
	char flags[40];
	snprintf(flags, sizeof(flags), "%s%s%s", is_down ? "s_down," : "", role,
		 ping_is_disconnected(p) ? ",disconnected" : "");
	put_map(q->reply, COMMON_FIELDS + is_down + more);
	put_field(q, "name", name);
	put_field(q, "ip", p->endpoint->host);
	put_number(q, "port", p->endpoint->port);
	put_field(q, "runid", run_id);
	put_field(q, "flags", flags);
	put_number(q, "link-pending-commands", server_conn_asked(p->conn));
	put_number(q, "link-refcount", 1);
	put_ms_since(q, "last-ping-sent", p->sent_us);
	put_ms_since(q, "last-ok-ping-reply", p->succeeded_us);
	put_ms_since(q, "last-ping-reply", p->replied_us);
	if (is_down) put_ms_since(q, "s-down-time", p->down_since_us);
	put_number(q, "down-after-milliseconds", down_after_ms);
}

enum { ROLE_FIELDS = 3 };

static void put_role(const struct query *q, const char *role, const struct announced_master *m)
{
	put_number(q, "info-refresh", 0);
	put_field(q, "role-reported", role);
	put_ms_since(q, "role-reported-time", m->switched_us);
}

static void put_master(const struct query *q, const struct announced_master *m)
{
	put_instance(q, m->current, "master", m->spec->name, "", ROLE_FIELDS + 7);
	put_role(q, "master", m);
	put_number(q, "config-epoch", m->switch_count);
	put_number(q, "num-slaves", m->spec->replicas.count);
	put_number(q, "num-other-sentinels", announcer_count_others(q->announcer));
	put_number(q, "quorum", 1); /* each listener decides alone */
	put_number(q, "failover-timeout", 0);
	put_number(q, "parallel-syncs", 0);
	put_field(q, SENTINEL_POOL_FIELD, m->spec->pool);
}

static char *name_of(const struct endpoint *e)
{
	struct scratch text = { 0 };
	replica_spec_print(&(struct replica_spec){ .endpoint = *e }, &text);
	scratch_put(&text, "", 1);
	return text.p;
}

static void put_replica(const struct query *q, const struct address_ping *p)
{
	const struct endpoint *master = q->master->current->endpoint;
	char *name = name_of(p->endpoint);
	put_instance(q, p, "slave", name, "", ROLE_FIELDS + 7);
	put_role(q, "slave", q->master);
	put_number(q, "master-link-down-time", 0);
	put_field(q, "master-link-status", p->state == PING_DOWN ? "err" : "ok");
	put_field(q, "master-host", master->host);
	put_number(q, "master-port", master->port);
	put_number(q, "slave-priority", 0); /* it is never promoted */
	put_number(q, "slave-repl-offset", 0);
	put_number(q, "replica-announced", 1);
	free(name);
}

static void put_peer(const struct query *q, const struct sentinel_peer *peer)
{
	char *name = name_of(peer->ping.endpoint);
	put_instance(q, &peer->ping, "sentinel", peer->id[0] != '\0' ? peer->id : name, peer->id,
		     3);
	put_ms_since(q, "last-hello-message", peer->ping.succeeded_us);
	put_field(q, "voted-leader", "?");
	put_number(q, "voted-leader-epoch", 0);
	free(name);
}

/* --- questions ----------------------------------------------------------------------------- */

static void answer_address(const struct query *q)
{
	if (q->master == NULL) {
		scratch_puts(q->reply->out, resp_no_result(q->reply->env->session->resp));
		return;
	}
	put_array(q->reply, 2);
	put_number(q, q->master->current->endpoint->host, q->master->current->endpoint->port);
}

static void answer_master(const struct query *q)
{
	put_master(q, q->master);
}

static void answer_masters(const struct query *q)
{
	const uint32_t count = q->announcer->spec->master_count;
	put_array(q->reply, count);
	for (uint32_t i = 0; i < count; i++) put_master(q, &q->announcer->masters[i]);
}

static void answer_replicas(const struct query *q)
{
	const uint32_t count = q->master->spec->replicas.count;
	put_array(q->reply, count);
	for (uint32_t i = 0; i < count; i++) put_replica(q, &q->master->replicas[i]);
}

static void answer_sentinels(const struct query *q)
{
	const struct announcer *a = q->announcer;
	put_array(q->reply, announcer_count_others(a));
	for (uint32_t i = 0; i < a->spec->peers.count; i++)
		if (announcer_is_other(a, &a->peers[i])) put_peer(q, &a->peers[i]);
}

static void answer_ckquorum(const struct query *q)
{
	const struct announcer *a = q->announcer;
	uint32_t usable = 1;
	for (uint32_t i = 0; i < a->spec->peers.count; i++)
		usable +=
		    announcer_is_other(a, &a->peers[i]) && a->peers[i].ping.state != PING_DOWN;
	scratch_printf(
	    q->reply->out,
	    "+OK %u usable Sentinels. Quorum and failover authorization can be reached\r\n",
	    usable);
}

static void answer_myid(const struct query *q)
{
	put_bulk(q->reply, q->announcer->id);
}

static void answer_pending_scripts(const struct query *q)
{
	put_array(q->reply, 0);
}

/* A real Sentinel that still knows this address asks for a vote. It never gets one. */
static void answer_is_down(const struct query *q)
{
	put_array(q->reply, 3);
	put_int(q->reply, 0);
	put_bulk(q->reply, "*");
	put_int(q->reply, 0);
}

/* --- what would change something ----------------------------------------------------------- */

static void refuse(const struct query *q, const char *advice)
{
	put_error(q->reply,
		  "ERR this is a Twinring proxy, which Sentinel's commands do not change; %s",
		  advice);
}

/* The operator has to choose among the servers of a sharded pool. */
static const char *server_of(const struct announced_master *m)
{
	const struct pool_spec *pool = announcer_pool_of(m);
	return pool != NULL && pool->server_count == 1 ? pool->servers[0].ring_name : "SERVER";
}

static void refuse_failover(const struct query *q)
{
	refuse(q, ADVISE(PROMOTE, .pool = q->master->spec->pool, .server = server_of(q->master)));
}

static void refuse_monitor(const struct query *q)
{
	refuse(q, ADVISE(SENTINEL_MONITOR));
}

static void refuse_remove(const struct query *q)
{
	refuse(q, ADVISE(SENTINEL_REMOVE, .pool = q->master->spec->pool));
}

static void refuse_set(const struct query *q)
{
	refuse(q, ADVISE(SENTINEL_SET, .pool = q->master->spec->pool));
}

/* Its argument is a pattern. */
static void refuse_reset(const struct query *q)
{
	const struct announced_master *m = q->master;
	refuse(q, ADVISE(SENTINEL_RESET, .pool = m != NULL ? m->spec->pool : "POOL",
			 .server = m != NULL ? server_of(m) : "SERVER"));
}

static void refuse_local_change(const struct query *q)
{
	refuse(q, "its options are in the proxy's file");
}

static void refuse_info_cache(const struct query *q)
{
	put_error(q->reply, "ERR this is a Twinring proxy, which caches no INFO; %s",
		  ADVISE(SEE_SERVERS, .pool = q->master != NULL ? q->master->spec->pool : "POOL"));
}

static bool is_asked_for(const struct query *q, const char *option)
{
	for (uint32_t i = 3; i < q->reply->cmd->argc; i++)
		if (glob_matches(arg(q->reply, i), slice_of(option), GLOB_ANY_CASE)) return true;
	return false;
}

/* Host names are announced as they are written. */
static void answer_config(const struct query *q)
{
	if (!resp_is(arg(q->reply, 2), "get")) {
		refuse_local_change(q);
		return;
	}
	const bool wants_resolve = is_asked_for(q, "resolve-hostnames");
	const bool wants_announce = is_asked_for(q, "announce-hostnames");
	put_map(q->reply, (uint64_t)wants_resolve + wants_announce);
	if (wants_resolve) put_field(q, "resolve-hostnames", "yes");
	if (wants_announce) put_field(q, "announce-hostnames", "yes");
}

/* --- the table ----------------------------------------------------------------------------- */

static void answer_help(const struct query *q);

enum master_need { ANY_NAME, KNOWN_MASTER };

/* clang-format off */
static const struct subcommand {
	const char *name;
	const char *alias; /* Valkey's or an older spelling; or NULL */
	int arity;	   /* exact, or at least -arity; SENTINEL counts */
	enum master_need need;
	void (*answer)(const struct query *q);
	const char *help; /* NULL: HELP leaves it out */
} subcommands[] = {
	{ "get-master-addr-by-name", "get-primary-addr-by-name", 3, ANY_NAME, answer_address,
	  "GET-MASTER-ADDR-BY-NAME <master-name>" },
	{ "masters", "primaries", 2, ANY_NAME, answer_masters, "MASTERS" },
	{ "master", "primary", 3, KNOWN_MASTER, answer_master, "MASTER <master-name>" },
	{ "replicas", "slaves", 3, KNOWN_MASTER, answer_replicas, "REPLICAS <master-name>" },
	{ "sentinels", NULL, 3, KNOWN_MASTER, answer_sentinels, "SENTINELS <master-name>" },
	{ "ckquorum", NULL, 3, KNOWN_MASTER, answer_ckquorum, "CKQUORUM <master-name>" },
	{ "myid", NULL, 2, ANY_NAME, answer_myid, "MYID" },
	{ "config", NULL, -4, ANY_NAME, answer_config, "CONFIG GET <pattern>" },
	{ "pending-scripts", NULL, 2, ANY_NAME, answer_pending_scripts, "PENDING-SCRIPTS" },
	{ "help", NULL, 2, ANY_NAME, answer_help, "HELP" },
	{ "is-master-down-by-addr", "is-primary-down-by-addr", 6, ANY_NAME, answer_is_down, NULL },
	{ "info-cache", NULL, -2, ANY_NAME, refuse_info_cache, NULL },
	{ "failover", NULL, -3, KNOWN_MASTER, refuse_failover, NULL },
	{ "monitor", NULL, 6, ANY_NAME, refuse_monitor, NULL },
	{ "remove", NULL, 3, KNOWN_MASTER, refuse_remove, NULL },
	{ "set", NULL, -5, KNOWN_MASTER, refuse_set, NULL },
	{ "reset", NULL, 3, ANY_NAME, refuse_reset, NULL },
	{ "flushconfig", NULL, 2, ANY_NAME, refuse_local_change, NULL },
	{ "debug", NULL, -2, ANY_NAME, refuse_local_change, NULL },
	{ "simulate-failure", NULL, -3, ANY_NAME, refuse_local_change, NULL },
};
/* clang-format on */

enum { SUBCOMMAND_COUNT = sizeof(subcommands) / sizeof(subcommands[0]) };

static void answer_help(const struct query *q)
{
	uint32_t count = 1;
	for (size_t i = 0; i < SUBCOMMAND_COUNT; i++) count += subcommands[i].help != NULL;
	put_array(q->reply, count);
	put_status(q->reply, "SENTINEL <subcommand> [<arg> ...]. Subcommands of this proxy are:");
	for (size_t i = 0; i < SUBCOMMAND_COUNT; i++)
		if (subcommands[i].help != NULL) put_status(q->reply, subcommands[i].help);
}

/* Returns the spelling that `word` is, or NULL. */
static const char *spelling_of(const struct subcommand *s, struct slice word)
{
	if (resp_is(word, s->name)) return s->name;
	return s->alias != NULL && resp_is(word, s->alias) ? s->alias : NULL;
}

static void subcommand_run(const struct subcommand *s, const struct announcer *announcer,
			   struct local_reply *a)
{
	const int argc = (int)a->cmd->argc;
	const struct query q = { a, announcer,
				 argc > 2 ? announcer_find(announcer, arg(a, 2)) : NULL };
	if (s->arity > 0 ? argc != s->arity : argc < -s->arity)
		put_error(a, "ERR wrong number of arguments for 'sentinel|%s' command",
			  spelling_of(s, arg(a, 1)));
	else if (s->need == KNOWN_MASTER && q.master == NULL)
		put_error(a, "ERR No such master with that name");
	else s->answer(&q);
}

void queries_answer(const struct announcer *announcer, struct local_reply *a)
{
	enum { SHOWN_MAX = 128 };
	if (a->cmd->argc < 2) {
		put_error(a, "ERR wrong number of arguments for 'sentinel' command");
		return;
	}
	const struct slice word = arg(a, 1);
	for (size_t i = 0; i < SUBCOMMAND_COUNT; i++) {
		if (spelling_of(&subcommands[i], word) == NULL) continue;
		subcommand_run(&subcommands[i], announcer, a);
		return;
	}
	put_error(a, "ERR unknown subcommand '%.*s'. Try SENTINEL HELP.",
		  (int)(word.n < SHOWN_MAX ? word.n : SHOWN_MAX), word.p);
}

#include "agent/coordinate/split/split_instance.h"

#include <stdio.h>

#include "agent/promote/sync_rights.h"
#include "agent/server/redis_settings.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/proto/redis/lua/scripts.h"

enum { ANSWER_MS = 3000, NUMBER_SIZE = 24 };

static void on_news(void *ctx, struct instance *, enum step_kind)
{
	const struct split_instance *s = ctx;
	managed_pool_run_in(s->mp, 0);
}

struct split_instance *split_instance_new(struct managed_pool *mp, const char *address,
					  const struct server_login *login, uint32_t database)
{
	struct split_instance *s = xcalloc(1, sizeof(*s));
	struct instance *instance = &s->instance;
	instance_set_address(instance, address);
	s->mp = mp;
	s->survey.database = database;
	server_login_copy(&s->login, login);
	const struct server_peer peer = { .endpoint = { instance->host, instance->port },
					  .protocol = PROTOCOL_REDIS,
					  .login = *login,
					  .timeout_ms = ANSWER_MS };
	const struct replica_link_events events = { on_news, s };
	s->link = replica_link_new(mp->c->loop, &peer, &mp->c->leadership, instance, &events);
	return s;
}

void split_instance_free(struct split_instance **s)
{
	if (*s == NULL) return;
	replica_link_free(&(*s)->link);
	server_login_copy(&(*s)->login, NULL);
	free(*s);
	*s = NULL;
}

/* --- polls --------------------------------------------------------------------------------- */

static void on_info(void *ctx, const struct server_answer *a)
{
	struct split_instance *s = ctx;
	if (a->why == NULL && split_survey_read_info(&s->survey, a->bytes))
		s->surveyed_us = s->polled_us;
}

static void on_clients(void *ctx, const struct server_answer *a)
{
	struct split_instance *s = ctx;
	if (a->why == NULL && split_survey_read_clients(&s->survey, a->bytes))
		s->listed_us = s->polled_us;
}

static void on_events(void *ctx, const struct server_answer *a)
{
	struct split_instance *s = ctx;
	if (a->why != NULL || resp_is_error(a->bytes)) return;
	const struct slice flags = resp_text(resp_member(a->bytes, SLICE(REDIS_EVENTS_SETTING)));
	snprintf(s->events, sizeof(s->events), "%.*s", (int)flags.n, flags.n > 0 ? flags.p : "");
}

void split_instance_poll(struct split_instance *s, uint32_t every_ms, uint64_t list_after_us)
{
	const uint64_t now_us = clock_now_us();
	struct server_conn *conn = replica_link_idle_conn(s->link);
	managed_pool_run_in(s->mp, every_ms);
	if (conn == NULL || now_us < s->polled_us + (every_ms * 1000ULL)) return;
	s->polled_us = now_us;
	if (s->listed_us < list_after_us) {
		server_conn_command(conn, on_events, s, "CONFIG", "GET", REDIS_EVENTS_SETTING);
		server_conn_command(conn, on_clients, s, "CLIENT", "LIST");
	}
	server_conn_command(conn, on_info, s, "INFO");
	replica_link_ask(s->link);
}

bool split_instance_is_ready(const struct split_instance *s, uint64_t since_us)
{
	return s != NULL && s->instance.is_answering && !s->instance.is_busy &&
	       s->instance.view.asked_us > since_us && s->surveyed_us > since_us;
}

/* --- commands ------------------------------------------------------------------------------ */

static void send_batch(struct split_instance *s, enum step_kind kind, struct batch *b)
{
	replica_link_send_batch(s->link, kind, b);
	batch_fini(b);
}

static const char *number(uint64_t n, char out[NUMBER_SIZE])
{
	snprintf(out, NUMBER_SIZE, "%llu", (unsigned long long)n);
	return out;
}

bool split_instance_follows(const struct split_instance *s, const char *address)
{
	const struct replica_view *v = &s->instance.view;
	struct replica_spec master;
	if (address == NULL || replica_spec_parse(address, &master) != NULL)
		return replica_view_is_detached(v);
	const bool follows = v->role.is_replica && v->master_port == master.endpoint.port &&
			     strcmp(v->master_host, master.endpoint.host) == 0;
	replica_spec_fini(&master);
	return follows;
}

static void add_login(const struct server_login *login, struct batch *b)
{
	const struct credentials c = { .file = login->password_file, .env = login->password_env };
	char why[INSTANCE_WHY_SIZE];
	/* The link has just logged in with the same password, and reports if it is unreadable. */
	char *read = c.file != NULL || c.env != NULL
			 ? credentials_read(&c, PROTOCOL_REDIS, why, sizeof(why))
			 : NULL;
	batch_add(b, "CONFIG", "SET", "masteruser", text_or(login->user, ""));
	batch_add(b, "CONFIG", "SET", "masterauth", text_or(read, text_or(login->password, "")));
	if (login->tls->ca != NULL || login->tls->insecure)
		batch_add(b, "CONFIG", "SET", "tls-replication", "yes");
	free(read);
}

void split_instance_follow(struct split_instance *s, const char *address)
{
	struct replica_spec master;
	struct batch b = { 0 };
	char port[NUMBER_SIZE];
	if (split_instance_follows(s, address)) return;
	/* This also ends a handshake, which Redis 7.0 needs before it gets another login. */
	batch_add(&b, "REPLICAOF", "127.0.0.1", "0");
	batch_add(&b, "CONFIG", "SET", "replica-serve-stale-data", "yes");
	/* An earlier pool may have left the instance paused, or closed to replicas. */
	batch_add(&b, "CLIENT", "UNPAUSE");
	sync_rights_give_back(replica_link_user_rules(s->link), text_or(s->login.user, "default"),
			      &b);
	if (s->instance.view.flushes_before_load)
		batch_add(&b, "CONFIG", "SET", "repl-diskless-load", "disabled");
	if (address != NULL && replica_spec_parse(address, &master) == NULL) {
		add_login(&s->login, &b);
		batch_add(&b, "REPLICAOF", master.endpoint.host,
			  number(master.endpoint.port, port));
		replica_spec_fini(&master);
	}
	send_batch(s, STEP_FOLLOW, &b);
}

bool split_instance_give_events(struct split_instance *s, const char *events)
{
	struct batch b = { 0 };
	if (events[0] == '\0' ||
	    (strcmp(s->events, events) == 0 && instance_is(&s->instance, s->events_process)))
		return false;
	snprintf(s->events, sizeof(s->events), "%s", events);
	snprintf(s->events_process, sizeof(s->events_process), "%.40s",
		 s->instance.view.role.process);
	batch_add(&b, "CONFIG", "SET", REDIS_EVENTS_SETTING, events);
	send_batch(s, STEP_ADJUST, &b);
	return true;
}

/* A script, because a SELECT that fails must not be followed by a flush. */
static void add_flush(uint64_t first, uint64_t last, uint64_t kept, struct batch *b)
{
	char texts[3][NUMBER_SIZE];
	batch_add(b, "EVAL", lua_flush_range, "0", number(first, texts[0]), number(last, texts[1]),
		  number(kept, texts[2]));
}

void split_instance_lead(struct split_instance *s, enum split_keep keep)
{
	const uint64_t count = s->instance.view.traits.database_count;
	struct batch b = { 0 };
	batch_add(&b, "CONFIG", "SET", "min-replicas-to-write", "0");
	batch_add(&b, "REPLICAOF", "NO", "ONE");
	batch_add(&b, "CONFIG", "SET", "masteruser", "");
	batch_add(&b, "CONFIG", "SET", "masterauth", "");
	add_flush(0, count - 1, keep == SPLIT_KEEP_DATABASE ? s->survey.database : count, &b);
	send_batch(s, STEP_LEAD, &b);
}

void split_instance_flush_database(struct split_instance *s)
{
	struct batch b = { 0 };
	const struct replica_view *v = &s->instance.view;
	add_flush(s->survey.database, s->survey.database, 0, &b);
	/* An older snapshot has the database, and a label that lets outdated proxies use it. */
	if (v->has_save_points && !v->has_aof) batch_add(&b, "BGSAVE", "SCHEDULE");
	send_batch(s, STEP_RELEASE, &b);
}

void split_instance_save(struct split_instance *s)
{
	struct batch b = { 0 };
	batch_add(&b, "BGSAVE", "SCHEDULE");
	send_batch(s, STEP_RESAVE, &b);
}

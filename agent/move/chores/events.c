#include "agent/move/chores/events.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/move/chores/script_markers.h"
#include "agent/server/redis_settings.h"
#include "common/base/log.h"
#include "common/client/foreign_client.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/redis_replies.h"

enum { MOVER_EVENT_FLAGS_SIZE = 56 };

/* The keyspace notifications of one Redis process. */
struct node_events {
	enum { EVENTS_UNKNOWN, EVENTS_ASKED, EVENTS_KNOWN, EVENTS_GIVEN } step;
	char flags[MOVER_EVENT_FLAGS_SIZE];
	char name[160]; /* for the log */
	bool has_told;	/* CONFIG GET has worked, so `flags` is valid */
	/* Markers in the server's script cache that say which flags the mover has set. */
	struct mover_markers markers;
};

struct events_instance {
	struct node_events events;
	struct server_conn *conn;
	bool is_over; /* done: the instance has the flags, has refused them, or does not answer */
};

struct events_server {
	struct mover_redis_events *chore;
	struct mover_job *m;
	struct mover_node *node;
	struct node_events events;
	/* For a new server with replicas: one entry for each instance; otherwise NULL. */
	struct events_instance *instances;
};

struct mover_redis_events {
	struct mover_job *m;
	const struct mover_roles *roles;
	struct events_server servers[]; /* indexed by mover_node.index */
};

static struct server_role role_of(const struct events_server *n)
{
	return mover_role_of(n->chore->roles, n->node);
}

/* The flags that one server and its replicas must get. */
struct wanted_flags {
	const char *pool;
	const char *flags;
	/* if true, flags that the mover set earlier are removed unless they are in `flags` */
	bool takes_back;
};

/* Add the flags in `more` that `flags` does not have yet. Each flag is a letter or '$'. */
static void add_flags(char flags[MOVER_EVENT_FLAGS_SIZE], struct slice more)
{
	size_t n = strlen(flags);
	for (size_t i = 0; i < more.n && n + 1 < MOVER_EVENT_FLAGS_SIZE; i++) {
		const char flag = more.p[i];
		if ((!isalpha((unsigned char)flag) && flag != '$') || strchr(flags, flag)) continue;
		flags[n++] = flag;
		flags[n] = '\0';
	}
}

static void on_flags(void *ctx, const struct server_answer *a)
{
	struct node_events *e = ctx;
	struct resp_cursor rest;
	e->step = a->why != NULL || redis_must_ask_again(a->bytes) ? EVENTS_UNKNOWN : EVENTS_KNOWN;
	if (a->why != NULL || !resp_enter(a->bytes, &rest) || rest.left != 2) return;
	e->has_told = true;
	resp_next(&rest);
	add_flags(e->flags, resp_text(resp_next(&rest)));
}

/* True if the server's flags are known. If not, this sends the query. */
static bool is_known(struct node_events *e, struct server_conn *conn)
{
	if (e->step == EVENTS_UNKNOWN && server_conn_up(conn)) {
		e->step = EVENTS_ASKED;
		e->flags[0] = '\0';
		server_conn_ask(conn, SERVER_RESP, SLICE("CONFIG GET " REDIS_EVENTS_SETTING "\r\n"),
				on_flags, e);
	}
	return e->step >= EVENTS_KNOWN;
}

static void on_given(void *ctx, const struct server_answer *a)
{
	struct node_events *e = ctx;
	e->step = a->why != NULL || redis_must_ask_again(a->bytes) ? EVENTS_UNKNOWN : EVENTS_GIVEN;
	if (e->step == EVENTS_UNKNOWN) return;
	const struct slice text = slice_trim_newline(a->bytes);
	if (resp_is_error(text))
		log_warn("%s does not take the pool's " REDIS_EVENTS_SETTING ": %.*s", e->name,
			 (int)text.n, text.p);
	else log_notice("%s has got " REDIS_EVENTS_SETTING " \"%s\"", e->name, e->flags);
}

static void flag_marker(const struct wanted_flags *wanted, char flag, char out[MOVER_MARKER_SIZE])
{
	snprintf(out, MOVER_MARKER_SIZE, "--twinring: pool %.256s gave event flag %c", wanted->pool,
		 flag);
}

/* Find out which of the server's unwanted flags were set by the mover. For each flag that it sets,
 * the mover leaves a marker in the script cache. Returns true once the answer is known. */
static bool are_markers_known(struct node_events *e, struct server_conn *conn,
			      const struct wanted_flags *wanted)
{
	char text[MOVER_MARKER_SIZE];
	const bool must_choose = wanted->takes_back && e->markers.digests.n == 0;
	for (const char *flag = e->flags; must_choose && *flag; flag++) {
		flag_marker(wanted, *flag, text);
		if (!strchr(wanted->flags, *flag)) mover_markers_want(&e->markers, text);
	}
	return mover_markers_turn(&e->markers, conn);
}

/* Take the next step towards setting the flags of one Redis. Returns true once that Redis has
 * accepted or refused the flags. */
static bool give(struct node_events *e, struct server_conn *conn, const struct wanted_flags *wanted)
{
	char flags[MOVER_EVENT_FLAGS_SIZE] = "", text[MOVER_MARKER_SIZE];
	if (!is_known(e, conn)) return false;
	if (e->step == EVENTS_GIVEN) return true;
	if (!server_conn_up(conn) || !are_markers_known(e, conn, wanted)) return false;
	for (const char *flag = e->flags; *flag; flag++) {
		flag_marker(wanted, *flag, text);
		if (!mover_markers_have(&e->markers, text))
			add_flags(flags, (struct slice){ flag, 1 });
	}
	add_flags(flags, slice_of(wanted->flags));
	if (strcmp(flags, e->flags) == 0) return true;
	for (const char *flag = flags; *flag; flag++) {
		flag_marker(wanted, *flag, text);
		if (!strchr(e->flags, *flag)) mover_marker_write(conn, text);
	}
	memcpy(e->flags, flags, sizeof(flags));
	char request[MOVER_EVENT_FLAGS_SIZE + 48];
	snprintf(request, sizeof(request), "CONFIG SET " REDIS_EVENTS_SETTING " \"%s\"\r\n", flags);
	e->step = EVENTS_ASKED;
	server_conn_ask(conn, SERVER_RESP, slice_of(request), on_given, e);
	return false;
}

/* --- replicas ------------------------------------------------------------------------------ */

static void instance_on_down(void *ctx, const char *why)
{
	struct events_instance *c = ctx;
	if (!c->is_over)
		log_warn("%s may be missing the pool's " REDIS_EVENTS_SETTING ": %s",
			 c->events.name, why);
	c->is_over = true;
}

/* Connect to all Redis instances of the server. Include the primary, because a failover may swap
 * primary and replica at any time. */
static void connect_instances(struct events_server *n)
{
	static const struct server_conn_events conn_events = { NULL, instance_on_down };
	n->instances = xcalloc(server_instance_count(n->node->spec), sizeof(*n->instances));
	for (uint32_t i = 0; i < server_instance_count(n->node->spec); i++) {
		struct events_instance *c = &n->instances[i];
		const struct server_peer peer = { .endpoint =
						      server_instance_at(n->node->spec, i).endpoint,
						  .protocol = PROTOCOL_REDIS,
						  .login = n->node->login,
						  .client_name =
						      foreign_client_own_name(n->node->spec),
						  .timeout_ms = MOVER_TIMEOUT_MS,
						  .answer_max = MOVER_ANSWER_MAX };
		snprintf(c->events.name, sizeof(c->events.name), "%.60s (%.80s, port %u)",
			 n->node->name, peer.endpoint.host, peer.endpoint.port);
		c->conn = server_conn_new(n->m->loop, &peer, &conn_events, c);
	}
}

static bool instances_turn(struct events_server *n, const struct wanted_flags *wanted)
{
	bool is_done = true;
	if (server_instance_count(n->node->spec) == 1) return true;
	if (n->instances == NULL) connect_instances(n);
	for (uint32_t i = 0; i < server_instance_count(n->node->spec); i++) {
		struct events_instance *c = &n->instances[i];
		if (!c->is_over) c->is_over = give(&c->events, c->conn, wanted);
		if (c->is_over) server_conn_free(&c->conn);
		is_done &= c->is_over;
	}
	return is_done;
}

static void close_instances(struct events_server *n)
{
	for (uint32_t i = 0; n->instances != NULL && i < server_instance_count(n->node->spec);
	     i++) {
		server_conn_free(&n->instances[i].conn);
		mover_markers_fini(&n->instances[i].events.markers);
	}
	mover_markers_fini(&n->events.markers);
	free(n->instances);
}

/* --- the job ------------------------------------------------------------------------------- */

static bool target_turn(struct events_server *n, const char *flags, bool is_told)
{
	const struct wanted_flags wanted = {
		.pool = n->m->pools->pools[0].name,
		.flags = flags,
		.takes_back =
		    is_told && role_of(n).role == ROLE_GETS_EXACTLY && role_of(n).use == USE_ALONE,
	};
	snprintf(n->events.name, sizeof(n->events.name), "%s", n->node->name);
	if (!give(&n->events, n->node->conn, &wanted)) return false;
	return (!flags[0] && n->events.step != EVENTS_GIVEN) || instances_turn(n, &wanted);
}

enum chore_result mover_redis_events_turn(struct mover_redis_events *c)
{
	char flags[MOVER_EVENT_FLAGS_SIZE] = "";
	bool is_done = true, is_told = false;
	if (!c->m->pools->pools[!c->m->back].allow_config) return CHORE_DONE;
	/* A server that has restarted has lost the setting, so one server is not a reliable source.
	 * Take the union of all servers' flags. */
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct events_server *n = &c->servers[i];
		if (role_of(n).role != ROLE_GIVES) continue;
		is_done &= is_known(&n->events, n->node->conn);
		is_told |= n->events.has_told;
		add_flags(flags, slice_of(n->events.flags));
	}
	if (!is_done) return CHORE_RUNS;
	for (uint32_t i = 0; i < c->m->node_count; i++)
		if (role_of(&c->servers[i]).gets)
			is_done &= target_turn(&c->servers[i], flags, is_told);
	return chore_result_of(c->m, is_done);
}

struct mover_redis_events *mover_redis_events_new(struct mover_job *m,
						  const struct mover_roles *roles)
{
	struct mover_redis_events *c = CHORE_NEW(struct mover_redis_events, m);
	c->roles = roles;
	return c;
}

void mover_redis_events_free(struct mover_redis_events *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++) close_instances(&c->servers[i]);
	free(c);
}

#include "agent/promote/replica_link.h"

#include <errno.h>
#include <stdio.h>

#include "agent/promote/rights.h"
#include "agent/server/redis_needs.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"

#define LINK_NAME_PREFIX COORDINATOR_CLIENT_PREFIX "-promote-"

enum {
	ANSWER_MAX = 256 << 20, /* large, because CLIENT LIST has a line for each client */
	RECONNECT_MS = 100,
	/* A probe fails if its answer is late. But the connection is closed only when the answer
	 * has been missing for this long, because reconnecting would put even more load on a slow
	 * instance. */
	CLOSE_AFTER_MS = 5000,
	CONFIRM_POLL_US = 10000,
	STALLED_POLL_US = 100000,
	AFTER_ERROR_US = 1000000,
	RIGHTS_EVERY_US = 2000000,
	USER_RULES_EVERY_US = 10000000, /* rarely, because ACL LIST is slow before Redis 7 */
};

enum replica_link_state {
	LINK_DOWN,
	LINK_REFUSED, /* connected; the handshake has failed, and is tried again */
	LINK_NAMING,
	LINK_CONFIRMING,
	LINK_FENCING,
	LINK_READY,
};

struct replica_link {
	struct server_conn *conn;
	const struct leadership *leadership;
	struct instance *instance;
	struct replica_link_events events;
	enum replica_link_state state;
	/* Depending on `state`, this timer retries the handshake, checks the leadership, or clears
	 * `is_busy` some time after a batch has failed. */
	struct io_timer timer;
	uint64_t named_us;    /* when the connection got its name, by clock_boot_us() */
	struct io_timer late; /* the timeout for the replies that are outstanding */
	uint32_t timeout_ms;
	char forbidden[INSTANCE_WHY_SIZE];
	uint32_t trial_row;

	char *user;
	/* The commands that the instance refuses: those found in the handshake (`forbidden`), plus
	 * those found so far by the current round of ACL DRYRUN checks. */
	char denied[INSTANCE_WHY_SIZE];
	uint32_t rights_row, rights_count;
	/* when to run ACL DRYRUN next; UINT64_MAX if the instance does not support it */
	uint64_t rights_due_us;

	/* When each probe in flight was sent. Each batch is followed by a probe, so two probes are
	 * in flight if a batch was sent during a probe. */
	uint64_t asked_us[2];
	uint32_t probe_count, probe_row;
	struct replica_view coming;
	struct scratch users, user_rules;
	uint64_t user_rules_due_us;
	char error[INSTANCE_WHY_SIZE]; /* the first error of this handshake or probe */

	enum step_kind batch_kind; /* the batch in flight, or STEP_NONE */
	char batch_error[INSTANCE_WHY_SIZE];
};

static void record_error(char why[INSTANCE_WHY_SIZE], struct slice reply)
{
	if (why[0] || !resp_is_error(reply)) return;
	reply = slice_trim_newline(reply);
	snprintf(why, INSTANCE_WHY_SIZE, "%.*s",
		 (int)(reply.n < INSTANCE_WHY_SIZE ? reply.n : INSTANCE_WHY_SIZE) - 1, reply.p + 1);
	text_make_printable(why);
}

static void send_batch(struct replica_link *l, const struct batch *b, server_answer_fn fn)
{
	if (b->count > 0 && !io_timer_armed(&l->late))
		io_timer_set(&l->late, l->timeout_ms * 1000ULL);
	for (uint32_t i = 0; i < b->count; i++)
		server_conn_ask(l->conn, SERVER_RESP, i == 0 ? scratch_slice(&b->bytes) : SLICE(""),
				fn, l);
}

static void fail(struct replica_link *l, const char *why)
{
	struct instance *instance = l->instance;
	snprintf(instance->why, sizeof(instance->why), "%s", why);
	if (instance->failing_us == 0) {
		instance->failing_us = clock_now_us();
		instance->failing_since_ms = clock_wall_us() / 1000;
	}
	instance->is_tried = true;
	instance->is_answering = instance->is_in_handshake = false;
	l->events.on_news(l->events.ctx, instance, STEP_NONE);
}

static void on_late(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct replica_link *l = owner;
	char why[INSTANCE_WHY_SIZE];
	if (server_conn_up(l->conn) && server_conn_asked(l->conn) == 0) return;
	l->instance->is_stalled = server_conn_host_answers(l->conn);
	if (l->instance->is_stalled) io_timer_set(&l->late, STALLED_POLL_US);
	snprintf(why, sizeof(why), "no answer within %u ms", l->timeout_ms);
	fail(l, why);
}

/* Restart the timeout for the commands that are still in flight. */
static void record_answer(struct replica_link *l)
{
	io_timer_set(&l->late, l->timeout_ms * 1000ULL);
	if (server_conn_asked(l->conn) == 0) io_timer_stop(&l->late);
}

/* --- probes -------------------------------------------------------------------------------- */

static const struct {
	const char *words[4];
	void (*read)(struct replica_view *v, struct slice reply);
	/* an error is tolerated, because keys cannot be read while the instance loads */
	bool may_fail;
} probe_rows[] = {
	/* These three GETs must come before INFO, which reports the replication offset. In the
	 * opposite order, a write could arrive in between, and the keys' values in the view would
	 * be newer than the view's offset. */
	{ { "GET", REDIS_LABEL_KEY }, replica_view_read_label, true },
	{ { "GET", REDIS_COPIES_KEY }, replica_view_read_copies, true },
	{ { "GET", REDIS_PROGRESS_KEY }, replica_view_read_progress, true },
	{ { "CONFIG", "GET", "min-replicas-*" }, replica_view_read_config, false },
	{ { "CONFIG", "GET", "repl-diskless-load" }, replica_view_read_config, false },
	{ { "CONFIG", "GET", "replica-*" }, replica_view_read_config, false },
	{ { "CONFIG", "GET", "appendonly" }, replica_view_read_config, false },
	{ { "CONFIG", "GET", "save" }, replica_view_read_config, false },
	{ { "CONFIG", "GET", "stop-writes-on-bgsave-error" }, replica_view_read_config, false },
	{ { "CONFIG", "GET", "databases" }, replica_view_read_config, false },
	{ { "ACL", "USERS" }, replica_view_read_users, false },
	{ { "CLIENT", "LIST", "TYPE", "replica" }, replica_view_read_replicas, false },
	{ { "INFO", "commandstats" }, replica_view_read_info, false },
	{ { "INFO" }, replica_view_read_info, false },
};

enum { PROBE_ROWS = sizeof(probe_rows) / sizeof(*probe_rows) };

static enum step_kind end_batch(struct replica_link *l)
{
	const enum step_kind kind = l->batch_kind;
	struct instance *instance = l->instance;
	l->batch_kind = STEP_NONE;
	if (l->batch_error[0] && strcmp(instance->why, l->batch_error) != 0)
		log_warn("%s refuses a command from the coordinator: %s", instance->address,
			 l->batch_error);
	memcpy(instance->why, l->batch_error, sizeof(instance->why));
	instance->is_busy = l->batch_error[0] != '\0';
	if (!instance->is_busy) return kind;
	io_timer_set(&l->timer, AFTER_ERROR_US);
	return STEP_NONE;
}

static void end_probe(struct replica_link *l)
{
	struct instance *instance = l->instance;
	struct replica_view *v = &l->coming;
	v->asked_us = l->asked_us[0];
	l->asked_us[0] = l->asked_us[1];
	record_answer(l);
	l->probe_count--;
	l->probe_row = 0;
	/* If GET could not read the keys, the instance was still loading. Treat the instance as
	 * loading even if INFO, which ran a moment later, says that the loading has finished. */
	if (!v->knows_keys && v->role.is_master) v->is_loading = true;
	if (!l->error[0] && !v->role.process[0])
		snprintf(l->error, sizeof(l->error), "INFO has no run_id");
	if (!instance->is_answering) instance->why[0] = '\0';
	instance->is_stalled = false;
	const enum step_kind done =
	    l->batch_kind != STEP_NONE && l->probe_count == 0 ? end_batch(l) : STEP_NONE;
	if (l->error[0]) {
		fail(l, l->error);
		return;
	}
	instance->view = *v;
	instance->is_tried = instance->is_answering = instance->was_heard = true;
	instance->is_in_handshake = false;
	instance->failing_us = instance->failing_since_ms = 0;
	l->events.on_news(l->events.ctx, instance, done);
}

static void on_probe_reply(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (a->why) return;
	const uint32_t row = l->probe_row++;
	if (row == 0) {
		l->coming = (struct replica_view){ 0 };
		l->error[0] = '\0';
	}
	if (!probe_rows[row].may_fail || redis_refuses_command(a->bytes))
		record_error(l->error, a->bytes);
	probe_rows[row].read(&l->coming, a->bytes);
	if (probe_rows[row].read == replica_view_read_users) {
		scratch_clear(&l->users);
		scratch_puts(&l->users, a->bytes);
	}
	if (l->probe_row == PROBE_ROWS) end_probe(l);
}

static void on_rights_reply(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (a->why) return;
	if (l->rights_row == 0) memcpy(l->denied, l->forbidden, sizeof(l->denied));
	if (!rights_read(l->rights_row++, a->bytes, l->denied) && !redis_must_ask_again(a->bytes))
		l->rights_due_us = UINT64_MAX;
	if (l->rights_row == l->rights_count)
		memcpy(l->instance->forbidden, l->denied, sizeof(l->denied));
}

static void ask_rights(struct replica_link *l)
{
	if (l->probe_count > 0 || clock_now_us() < l->rights_due_us) return;
	struct batch b = { 0 };
	rights_ask(l->user, &b);
	l->rights_due_us = clock_now_us() + RIGHTS_EVERY_US;
	l->rights_row = 0;
	l->rights_count = b.count;
	send_batch(l, &b, on_rights_reply);
	batch_fini(&b);
}

static void on_user_rules(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (a->why || resp_is_error(a->bytes)) return;
	scratch_clear(&l->user_rules);
	scratch_puts(&l->user_rules, a->bytes);
}

static void ask_user_rules(struct replica_link *l)
{
	if (l->batch_kind == STEP_NONE && clock_now_us() < l->user_rules_due_us) return;
	l->user_rules_due_us = clock_now_us() + USER_RULES_EVERY_US;
	server_conn_command(l->conn, on_user_rules, l, "ACL", "LIST");
}

static void on_client_list(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (!a->why) foreign_watch_read(&l->instance->foreign, a->bytes);
}

static void ask_client_list(struct replica_link *l)
{
	struct instance *instance = l->instance;
	if (l->batch_kind == STEP_NONE && instance->is_answering &&
	    foreign_watch_wants_list(&instance->foreign, &instance->view, clock_now_us()))
		server_conn_command(l->conn, on_client_list, l, "CLIENT", "LIST");
}

static void probe(struct replica_link *l)
{
	struct batch b = { 0 };
	ask_rights(l);
	ask_user_rules(l);
	ask_client_list(l);
	for (size_t i = 0; i < PROBE_ROWS; i++) {
		const char *const *w = probe_rows[i].words;
		batch_add(&b, w[0], w[1], w[2], w[3]);
	}
	l->asked_us[l->probe_count++] = clock_now_us();
	send_batch(l, &b, on_probe_reply);
	batch_fini(&b);
}

struct server_conn *replica_link_idle_conn(const struct replica_link *link)
{
	return link->state == LINK_READY && link->probe_count == 0 ? link->conn : NULL;
}

void replica_link_ask(struct replica_link *link)
{
	if (replica_link_idle_conn(link) != NULL) probe(link);
}

static void on_batch_reply(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (!a->why) record_error(l->batch_error, a->bytes);
}

void replica_link_send_batch(struct replica_link *link, enum step_kind kind,
			     const struct batch *commands)
{
	link->batch_kind = kind;
	link->batch_error[0] = '\0';
	link->instance->is_busy = true;
	send_batch(link, commands, on_batch_reply);
	probe(link);
}

struct slice replica_link_users(const struct replica_link *link)
{
	return scratch_slice(&link->users);
}

struct slice replica_link_user_rules(const struct replica_link *link)
{
	return scratch_slice(&link->user_rules);
}

/* --- the handshake ------------------------------------------------------------------------- */

static void fail_handshake(struct replica_link *l)
{
	l->state = LINK_REFUSED;
	l->instance->is_stalled = false;
	io_timer_set(&l->timer, AFTER_ERROR_US);
	fail(l, l->error);
}

static void on_killed(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (a->why) return;
	record_error(l->error, a->bytes);
	if (server_conn_asked(l->conn) > 0) return;
	if (l->error[0]) {
		fail_handshake(l);
		return;
	}
	record_answer(l);
	l->state = LINK_READY;
	probe(l);
}

static void on_clients(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (a->why) return;
	struct batch kills = { 0 };
	struct slice rest = resp_text(a->bytes);
	char own[sizeof(LINK_NAME_PREFIX) + COORDINATOR_TOKEN_SIZE], text[24];
	snprintf(own, sizeof(own), LINK_NAME_PREFIX "%s", l->leadership->token);
	for (struct listed_client client; client_list_next(&rest, &client);) {
		const struct slice name = client_list_field(client.line, "name");
		if (!slice_begins(name, SLICE(LINK_NAME_PREFIX)) || slice_eq(name, slice_of(own)))
			continue;
		snprintf(text, sizeof(text), "%llu", (unsigned long long)client.id);
		batch_add(&kills, "CLIENT", "KILL", "ID", text);
	}
	send_batch(l, &kills, on_killed);
	batch_fini(&kills);
	on_killed(l, a);
}

static void confirm(struct replica_link *l)
{
	if (!l->leadership->is_confirmed_since(l->leadership->ctx, l->named_us)) {
		io_timer_set(&l->timer, CONFIRM_POLL_US);
		return;
	}
	struct batch b = { 0 };
	batch_add(&b, "CLIENT", "LIST", "TYPE", "normal");
	l->state = LINK_FENCING;
	send_batch(l, &b, on_clients);
	batch_fini(&b);
}

/* These commands test whether the instance knows and allows each command that the coordinator
 * needs. They change nothing, because each is read-only, or has an invalid argument, or names a
 * user that does not exist. */
static const struct {
	const char *name, *words[4];
} trial_rows[] = {
	{ "REPLICAOF", { "REPLICAOF", "127.0.0.1", "x" } },
	{ "CONFIG SET", { "CONFIG", "SET", "min-replicas-max-lag", "x" } },
	{ "CONFIG GET", { "CONFIG", "GET", "min-replicas-max-lag" } },
	{ "ACL SETUSER", { "ACL", "SETUSER", REPLICA_USER_PREFIX "trial", "x" } },
	{ "ACL DELUSER", { "ACL", "DELUSER", REPLICA_USER_PREFIX "trial" } },
	{ "ACL USERS", { "ACL", "USERS" } },
	{ "CLIENT LIST", { "CLIENT", "LIST", "TYPE", "master" } },
	{ "CLIENT KILL", { "CLIENT", "KILL", "ID", "x" } },
	{ "CLIENT PAUSE", { "CLIENT", "PAUSE", "x" } },
	{ "INFO", { "INFO", "server" } },
};

enum { TRIAL_ROWS = sizeof(trial_rows) / sizeof(*trial_rows) };

static void record_forbidden(struct replica_link *l, const char *name, struct slice reply)
{
	const size_t n = strlen(l->forbidden);
	if (redis_refuses_command(reply))
		snprintf(l->forbidden + n, sizeof(l->forbidden) - n, "%s%s", n ? ", " : "", name);
}

static void on_trial_reply(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (!a->why) record_forbidden(l, trial_rows[l->trial_row++].name, a->bytes);
}

static void on_named(void *ctx, const struct server_answer *a)
{
	struct replica_link *l = ctx;
	if (a->why) return;
	record_answer(l);
	record_forbidden(l, "CLIENT SETNAME", a->bytes);
	memcpy(l->instance->forbidden, l->forbidden, sizeof(l->forbidden));
	record_error(l->error, a->bytes);
	if (l->error[0]) {
		fail_handshake(l);
		return;
	}
	l->state = LINK_CONFIRMING;
	l->named_us = clock_boot_us();
	l->instance->is_in_handshake = true;
	confirm(l);
}

static void on_up(void *ctx)
{
	struct replica_link *l = ctx;
	struct batch b = { 0 };
	char name[sizeof(LINK_NAME_PREFIX) + COORDINATOR_TOKEN_SIZE];
	record_answer(l);
	l->state = LINK_NAMING;
	l->instance->is_refusing = false;
	l->trial_row = 0;
	l->rights_due_us = l->user_rules_due_us = 0;
	scratch_clear(&l->user_rules);
	l->forbidden[0] = l->error[0] = '\0';
	for (size_t i = 0; i < TRIAL_ROWS; i++) {
		const char *const *w = trial_rows[i].words;
		batch_add(&b, w[0], w[1], w[2], w[3]);
	}
	send_batch(l, &b, on_trial_reply);
	batch_fini(&b);
	snprintf(name, sizeof(name), LINK_NAME_PREFIX "%s", l->leadership->token);
	batch_add(&b, "CLIENT", "SETNAME", name);
	send_batch(l, &b, on_named);
	batch_fini(&b);
}

static void on_down(void *ctx, const char *why)
{
	struct replica_link *l = ctx;
	l->state = LINK_DOWN;
	l->probe_count = l->probe_row = 0;
	l->batch_kind = STEP_NONE;
	l->instance->is_busy = l->instance->is_stalled = false;
	l->instance->is_refusing = server_conn_errno(l->conn) == ECONNREFUSED;
	l->instance->forbidden[0] = '\0';
	l->instance->foreign = (struct foreign_watch){ 0 };
	io_timer_stop(&l->timer);
	io_timer_stop(&l->late);
	fail(l, why);
}

static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct replica_link *l = owner;
	if (l->state == LINK_REFUSED) {
		on_up(l);
	} else if (l->state == LINK_CONFIRMING) {
		confirm(l);
	} else if (l->state == LINK_READY) {
		l->instance->is_busy = false;
		l->events.on_news(l->events.ctx, l->instance, STEP_NONE);
	}
}

/* --- life ---------------------------------------------------------------------------------- */

struct replica_link *replica_link_new(struct io_loop *loop, const struct server_peer *peer,
				      const struct leadership *leadership,
				      struct instance *instance,
				      const struct replica_link_events *events)
{
	static const struct server_conn_events conn_events = { on_up, on_down };
	struct replica_link *l = xcalloc(1, sizeof(*l));
	struct server_peer own = *peer;
	own.answer_max = ANSWER_MAX;
	own.retry_ms = RECONNECT_MS;
	if (own.timeout_ms < CLOSE_AFTER_MS) own.timeout_ms = CLOSE_AFTER_MS;
	/* Give extra time to a Redis that runs a slow command. It accepts no connections meanwhile,
	 * so its listen backlog may fill up, and its host then drops new connection attempts. */
	own.busy_ms = own.timeout_ms + BUSY_PRIMARY_MS;
	l->timeout_ms = peer->timeout_ms;
	l->user = xstrdup(peer->login.user ? peer->login.user : "default");
	l->leadership = leadership;
	l->instance = instance;
	l->events = *events;
	instance->is_tried = instance->is_answering = instance->is_in_handshake =
	    instance->is_busy = false;
	io_timer_init(&l->timer, loop, on_timer, l);
	io_timer_init(&l->late, loop, on_late, l);
	io_timer_set(&l->late, l->timeout_ms * 1000ULL);
	l->conn = server_conn_new(loop, &own, &conn_events, l);
	return l;
}

void replica_link_free(struct replica_link **link)
{
	struct replica_link *l = *link;
	if (!l) return;
	io_timer_stop(&l->timer);
	io_timer_stop(&l->late);
	server_conn_free(&l->conn);
	scratch_fini(&l->users);
	scratch_fini(&l->user_rules);
	free(l->user);
	free(l);
	*link = NULL;
}

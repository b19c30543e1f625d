/* step_commands.c - turns a step into Redis commands. */
#include "agent/promote/step_commands.h"

#include <stdio.h>

#include "agent/promote/sync_rights.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"

enum {
	NUMBER_SIZE = 24,
	USER_SIZE = sizeof(REPLICA_USER_PREFIX) + LABEL_PROCESS_MAX,
	/* The timeout for a CLIENT PAUSE that should last until the coordinator ends it. The
	 * timeout outlasts any full sync, and any outage of the coordinator. */
	HOLD_MS = 7 * 24 * 3600 * 1000,
};

static const char *number(uint64_t n, char out[NUMBER_SIZE])
{
	snprintf(out, NUMBER_SIZE, "%llu", (unsigned long long)n);
	return out;
}

static const char *user_of(const char *process, char out[USER_SIZE])
{
	snprintf(out, USER_SIZE, REPLICA_USER_PREFIX "%s", process);
	return out;
}

static void config_set(struct batch *b, const char *name, const char *value)
{
	batch_add(b, "CONFIG", "SET", name, value);
}

/* The coordinator must be able to read a replica's label, which tells whose data the replica has.
 * So the replica must serve reads even while it is disconnected from the primary. */
static void write_adjust(struct batch *b)
{
	config_set(b, "replica-read-only", "yes");
	config_set(b, "replica-serve-stale-data", "yes");
}

static void set_evicted_user(uint64_t old_count, uint64_t count, struct batch *b)
{
	char user[VIEW_NAME_SIZE];
	if (count == old_count) return;
	snprintf(user, sizeof(user), EVICTED_USER_PREFIX "%llu", (unsigned long long)old_count);
	if (old_count > 0) batch_add(b, "ACL", "DELUSER", user);
	snprintf(user, sizeof(user), EVICTED_USER_PREFIX "%llu", (unsigned long long)count);
	if (count > 0) batch_add(b, "ACL", "SETUSER", user, "off");
}

static void make_replica(const struct replica_view *v, struct batch *b, const char *host,
			 uint16_t port)
{
	char text[NUMBER_SIZE];
	if (v->role.is_master) set_evicted_user(v->evicted_as_master, v->evicted_count, b);
	write_adjust(b);
	batch_add(b, "REPLICAOF", host, number(port, text));
}

/* Call `fn` for each user in a reply to ACL USERS. */
static void for_each_user(struct slice users, void (*fn)(const char *user, struct batch *b),
			  struct batch *b)
{
	struct resp_cursor rest;
	for (resp_enter(users, &rest); rest.left > 0;) {
		const struct slice user = resp_text(resp_next(&rest));
		if (!user.p) continue;
		char *name = xstrndup(user.p, user.n);
		fn(name, b);
		free(name);
	}
}

static void delete_saved_user(const char *user, struct batch *b)
{
	if (slice_begins(slice_of(user), SLICE(SAVED_USER_PREFIX)))
		batch_add(b, "ACL", "DELUSER", user);
}

static void write_guard(const struct server_case *c, const struct replica_view *v,
			const struct command_details *d, struct batch *b)
{
	char id[NUMBER_SIZE];
	sync_rights_take(d->user_rules, d->own_user, b);
	for (uint32_t i = 0; i < v->replica_count; i++)
		if (!case_has_follower_process(c, v->replicas[i].process))
			batch_add(b, "CLIENT", "KILL", "ID", number(v->replicas[i].id, id));
}

/* Returns the first value of a new progress counter: the Unix time in microseconds. No counter is
 * incremented as often as once per microsecond. So a counter never overtakes the clock. If a flush
 * deletes the counter, the new counter starts above the last value of the old one. */
static const char *counter_start(const struct server_case *c, uint64_t wall_us,
				 char out[NUMBER_SIZE])
{
	uint64_t start = wall_us > PROGRESS_MIN ? wall_us : PROGRESS_MIN;
	if (start < c->record.cutoff.progress) start = c->record.cutoff.progress;
	return number(start, out);
}

void step_commands_write_count(const struct server_case *c, uint64_t wall_us, struct batch *out)
{
	char n[NUMBER_SIZE];
	batch_add(out, "EVAL", lua_primary_count, "1", REDIS_PROGRESS_KEY,
		  counter_start(c, wall_us, n));
}

static void write_mark(const struct server_case *c, const struct step *step,
		       const struct command_details *d, struct batch *b)
{
	const struct replica_view *v = &step->instance->view;
	struct label label = v->label;
	struct scratch text = { 0 };
	char n[NUMBER_SIZE], start[NUMBER_SIZE];
	if (!v->has_label) {
		snprintf(label.cluster, sizeof(label.cluster), "%s", c->settings.cluster);
		snprintf(label.pool, sizeof(label.pool), "%s", c->settings.pool);
	}
	snprintf(label.server, sizeof(label.server), "%.255s", c->settings.server);
	snprintf(label.process, sizeof(label.process), "%s", c->record.primary.process);
	label.term = c->record.term;
	label.intact_since = c->record.intact_since;
	snprintf(label.heir_of, sizeof(label.heir_of), "%s", c->record.heir_of);
	label.heir_since = c->record.heir_since;
	label_print(&label, &text);
	scratch_put(&text, "", 1);
	/* Lift min-replicas-to-write first. Otherwise Redis would refuse the script below while no
	 * replica is connected. */
	config_set(b, "min-replicas-to-write", "0");
	batch_add(b, "EVAL", lua_primary_mark, "3", REDIS_PROGRESS_KEY, REDIS_LABEL_KEY,
		  REDIS_COPIES_KEY, counter_start(c, d->wall_us, start), v->label_text, text.p,
		  number(step->copies, n));
	config_set(b, "min-replicas-max-lag", number(REPLICA_LAG_MAX_S, n));
	config_set(b, "min-replicas-to-write", number(step->copies - 1, n));
	scratch_fini(&text);
}

static void write_grant(const struct step *step, const char *password, struct batch *b)
{
	char user[USER_SIZE];
	char *rule = xasprintf(">%s", password);
	batch_add(b, "ACL", "SETUSER", user_of(step->follower->view.role.process, user), "on",
		  "resetpass", rule, "-@all", "+ping", "+replconf", "+psync", "+sync");
	free(rule);
}

/* A paused replica buffers the primary's writes, and does not confirm them. */
static void write_hold(struct batch *b)
{
	char ms[NUMBER_SIZE];
	batch_add(b, "CLIENT", "PAUSE", number(HOLD_MS, ms), "WRITE");
}

static void write_dismiss(struct batch *b)
{
	batch_add(b, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes");
	batch_add(b, "CLIENT", "KILL", "TYPE", "pubsub");
}

static void write_follow(const struct server_case *c, const struct step *step,
			 const struct command_details *d, struct batch *b)
{
	const struct instance *primary = case_primary(c);
	const struct replica_view *v = &step->instance->view;
	char user[USER_SIZE];
	/* To force a full sync, first make the instance a master. The instance then gets a new
	 * replication id, which the primary does not know. */
	if (step->needs_full_sync) batch_add(b, "REPLICAOF", "NO", "ONE");
	if (step->holds) write_hold(b);
	config_set(b, "masteruser", user_of(v->role.process, user));
	config_set(b, "masterauth", d->password);
	if (d->uses_tls) config_set(b, "tls-replication", "yes");
	if (v->flushes_before_load) config_set(b, "repl-diskless-load", "disabled");
	/* A Redis 7.0 replica hangs for a minute if it gets its first `masterauth` in the middle of
	 * a replication handshake. So any handshake in progress must be aborted. REPLICAOF does
	 * that only if the address changes. Therefore point the replica at port 0 first;
	 * make_replica() then sets the real port. */
	if (v->role.is_replica && step->instance->memory.is_new)
		batch_add(b, "REPLICAOF", primary->host, "0");
	make_replica(v, b, primary->host, primary->port);
	if (!step->holds) batch_add(b, "CLIENT", "UNPAUSE");
	for (uint32_t i = 0; i < v->user_count; i++)
		batch_add(b, "ACL", "DELUSER", user_of(v->users[i], user));
	sync_rights_give_back(d->user_rules, d->own_user, b);
	/* If the instance was a master, disconnect its clients, because they may still take it for
	 * the primary. The exception is the old primary right after a planned promotion:
	 * STEP_DISMISS disconnects its clients later. */
	const bool is_dismissed_later =
	    c->dismiss_us != 0 && instance_is(step->instance, c->retired.process);
	if ((v->role.is_master || replica_view_is_detached(v)) && !is_dismissed_later)
		write_dismiss(b);
}

/* Enable or disable the replication logins on this instance: the ACL users of its followers and, if
 * the instance is a replica, its `masteruser` setting. Connections that have already logged in stay
 * open while their user is off. */
static void switch_logins(const struct replica_view *v, bool is_on, struct batch *b)
{
	char user[USER_SIZE];
	for (uint32_t i = 0; i < v->user_count; i++)
		batch_add(b, "ACL", "SETUSER", user_of(v->users[i], user), is_on ? "on" : "off");
	if (v->role.is_replica)
		config_set(b, "masteruser", user_of(is_on ? v->role.process : "none", user));
}

static void write_resave(const struct replica_view *v, struct slice users, struct batch *b)
{
	const bool rewrites = replica_view_has_new_rewrite(v);
	const bool saves_acl = replica_view_has_new_acl_save(v);
	char user[VIEW_NAME_SIZE], n[NUMBER_SIZE];
	for_each_user(users, delete_saved_user, b);
	switch_logins(v, false, b);
	if (rewrites) {
		if (v->role.is_replica) batch_add(b, "ACL", "SETUSER", REWRITTEN_USER, "off");
		else batch_add(b, "ACL", "DELUSER", REWRITTEN_USER);
		/* Save min-replicas-to-write as 0, because the server may have no replica when
		 * Redis next starts from its configuration file. */
		config_set(b, "min-replicas-to-write", "0");
		batch_add(b, "CONFIG", "REWRITE");
		config_set(b, "min-replicas-to-write", number(v->min_replicas, n));
	}
	if (saves_acl) batch_add(b, "ACL", "SAVE");
	switch_logins(v, true, b);
	replica_view_saved_user(v, v->config_rewrites.calls + rewrites,
				v->acl_saves.calls + saves_acl, user);
	batch_add(b, "ACL", "SETUSER", user, "off");
}

static void write_lead(struct batch *b)
{
	batch_add(b, "REPLICAOF", "NO", "ONE");
	batch_add(b, "CLIENT", "UNPAUSE");
	config_set(b, "masteruser", "");
	config_set(b, "masterauth", "");
}

/* Append the last commands for a master that the coordinator stops managing.
 *
 * If CONFIG REWRITE ran while the instance was a replica, its configuration file has a `replicaof`
 * line. The instance would restart as a replica, and nobody would make it a master again. So if the
 * file may have such a line, rewrite the file once more. */
static void write_farewell(const struct replica_view *v, const struct command_details *d,
			   struct batch *b)
{
	sync_rights_give_back(d->user_rules, d->own_user, b);
	if (!v->has_rewritten_user && !replica_view_has_new_rewrite(v)) return;
	batch_add(b, "ACL", "DELUSER", REWRITTEN_USER);
	batch_add(b, "CONFIG", "REWRITE");
}

/* The instance is a former primary that was removed from the spec, and its label still names it as
 * the primary. Write the current primary's run_id into that label while the instance is still a
 * replica. If the instance became a master first, a proxy could mistake it for the primary. */
static void write_disown(const struct server_case *c, const struct replica_view *v, struct batch *b)
{
	struct label label = v->label;
	struct scratch text = { 0 };
	snprintf(label.process, sizeof(label.process), "%s", c->record.primary.process);
	label_print(&label, &text);
	scratch_put(&text, "", 1);
	batch_add(b, "CLIENT", "UNPAUSE");
	config_set(b, "replica-read-only", "no");
	batch_add(b, "SET", REDIS_LABEL_KEY, text.p);
	config_set(b, "replica-read-only", "yes");
	scratch_fini(&text);
}

void step_commands_write(const struct server_case *c, const struct step *step,
			 const struct command_details *details, struct batch *out)
{
	char text[USER_SIZE];
	switch (step->kind) {
	case STEP_NONE:
	case STEP_RECORD:
	case STEP_FORGET:
	case STEP_ANSWER: break;
	case STEP_DETACH:
		make_replica(&step->instance->view, out, "127.0.0.1", 0);
		/* In a planned promotion, the old primary is first paused and then detached. End
		 * that pause, so that the blocked writes get -READONLY now. */
		if (step->instance == case_primary(c)) batch_add(out, "CLIENT", "UNPAUSE");
		break;
	case STEP_LEAD:
	case STEP_STANDALONE:
		config_set(out, "min-replicas-to-write", "0");
		write_lead(out);
		if (step->kind == STEP_STANDALONE)
			write_farewell(&step->instance->view, details, out);
		break;
	case STEP_ADJUST:
		write_adjust(out);
		if (case_evicts_own_keys(c, &step->instance->view))
			config_set(out, "maxmemory-policy", "allkeys-lru");
		break;
	case STEP_DISOWN: write_disown(c, &step->instance->view, out); break;
	case STEP_GUARD: write_guard(c, &step->instance->view, details, out); break;
	case STEP_MARK: write_mark(c, step, details, out); break;
	case STEP_RESAVE: write_resave(&step->instance->view, details->users, out); break;
	case STEP_HOLD: write_hold(out); break;
	case STEP_DISMISS: write_dismiss(out); break;
	case STEP_GRANT: write_grant(step, details->password, out); break;
	case STEP_REVOKE:
		/* Kill the connection first. DELUSER would close the connection too, but only after
		 * a delay. The coordinator's next poll would then still find the connection, and
		 * take it for an unknown replica. */
		batch_add(out, "CLIENT", "KILL", "USER", user_of(step->process, text));
		batch_add(out, "ACL", "DELUSER", user_of(step->process, text));
		break;
	case STEP_FOLLOW: write_follow(c, step, details, out); break;
	case STEP_NUDGE: batch_add(out, "PUBLISH", REDIS_COPIES_CHANNEL, ""); break;
	case STEP_PAUSE:
		batch_add(out, "CLIENT", "PAUSE", number(SWITCHOVER_PAUSE_MS, text), "WRITE");
		break;
	case STEP_UNPAUSE: batch_add(out, "CLIENT", "UNPAUSE"); break;
	case STEP_RELEASE:
		config_set(out, "min-replicas-to-write", "0");
		batch_add(out, "UNLINK", REDIS_COPIES_KEY);
		for_each_user(details->users, delete_saved_user, out);
		set_evicted_user(step->instance->view.evicted_as_master, 0, out);
		write_farewell(&step->instance->view, details, out);
		break;
	}
}

#include "proxy/redis/tracking/tracking.h"

#include "common/base/log.h"
#include "proxy/redis/pubsub/pubsub.h"
#include "proxy/redis/tracking/broadcast.h"
#include "proxy/redis/tracking/foreseen_writes.h"
#include "proxy/redis/tracking/invalidations.h"
#include "proxy/redis/tracking/key_servers.h"
#include "proxy/redis/tracking/own_writes.h"
#include "proxy/redis/tracking/read_keys.h"
#include "proxy/redis/tracking/redirect.h"
#include "proxy/redis/tracking/replica_answers.h"
#include "proxy/redis/tracking/tracked_commands.h"
#include "proxy/redis/tracking/tracking_options.h"
#include "proxy/session/replies.h"

#define REFUSED "ERR 'client tracking' with ON is not supported by this proxy: "

/* --- do the servers report? ---------------------------------------------------------------- */

struct server_verdict {
	bool is_open;
	const struct report_link *refusing;
};

/* Checks whether a server is willing to report changes. An unreachable server is no reason to
 * refuse tracking: the client cannot read that server's keys, and so cannot cache them. */
static void judge_server(struct dest *d, void *ctx)
{
	struct server_verdict *v = ctx;
	struct report_link *l = trackers_link(&worker_of(d->core)->trackers, d);
	if (l->has_worked) return;
	v->is_open |= report_link_use(l) && (l->refusal || !l->keeps_failing);
	if (l->refusal) v->refusing = l;
}

static struct server_verdict judge_servers(const struct client_conn *c, const struct route *entry)
{
	struct server_verdict v = { 0 };
	key_servers_each(c->worker->core.view, entry, judge_server, &v);
	return v;
}

bool tracking_must_wait(struct client_conn *c, const struct command *cmd)
{
	const struct route *entry = worker_entry(c->worker, c->listener);
	if (!entry || c->session.in_transaction || !resp_is(cmd->argv[2], "on") ||
	    key_servers_obstacle(entry) || !tracked_command_is_allowed(c, entry, cmd))
		return false;
	struct tracking *t = tracking_get(c);
	struct scratch error = { 0 };
	struct local_reply a = { .cmd = cmd, .out = &error };
	struct tracking_mode mode;
	struct key_prefixes prefixes;
	bool waits = false;
	if (tracking_options_read(&a, &t->mode, &t->prefixes, &mode, &prefixes)) {
		if (mode.redirect && t->check != CHECK_ASKED &&
		    (t->check == CHECK_NONE || t->checked != mode.redirect))
			redirect_check(t, mode.redirect);
		waits = judge_servers(c, entry).is_open;
		if (mode.is_broadcast) waits |= broadcast_prepare(t, &prefixes);
	}
	key_prefixes_fini(&prefixes);
	scratch_fini(&error);
	if (t->links_due_us == 0)
		t->links_due_us = tracking_now(t) + report_link_wait_us(entry->pool);
	waits &= tracking_now(t) < t->links_due_us;
	if (waits) io_timer_set(&t->wake, TRACKING_RECHECK_US);
	return waits || t->check == CHECK_ASKED;
}

/* --- on and off ---------------------------------------------------------------------------- */

/* True if the proxy does not know which keys the client has cached. That is so with BCAST, and
 * after a script that may have read undeclared keys. */
static bool has_unknown_keys(const struct tracking *t)
{
	return t->mode.is_broadcast || !LIST_EMPTY(&t->listenings);
}

static void invalidate_reads(struct tracking *t, uint64_t since_us)
{
	if (has_unknown_keys(t)) read_keys_invalidate_all(t, INVALIDATION_REPORTED);
	else read_keys_invalidate(t, since_us, INVALIDATION_REPORTED);
}

/* Called when a read has failed, and `on_error: miss` turns the failure into a miss. The client
 * must not cache that miss, so this function invalidates the keys of the client's reads in
 * flight. */
static void on_failure_as_miss(struct core *core, uint32_t client)
{
	struct tracking *t = tracking_find(worker_of(core), client);
	if (t && t->mode.is_on) invalidate_reads(t, invalidations_open_since_us(t));
}

void tracking_on_failed_write(struct client_conn *c)
{
	if (!c->tracking->skips_own) return;
	own_writes_clear(tracking_of(c));
	invalidate_reads(tracking_of(c), 0);
}

/* Returns false after writing an error to `a`. */
static bool may_switch_on(struct local_reply *a, const struct tracking *t,
			  const struct route *entry, uint64_t redirect)
{
	const char *obstacle = key_servers_obstacle(entry);
	const struct report_link *l = obstacle ? NULL : judge_servers(t->client, entry).refusing;
	if (obstacle) put_error(a, REFUSED "%s", obstacle);
	else if (l)
		put_error(a, REFUSED "server %s does not report changes: %s",
			  l->dest->server->spec->ring_name, l->refusal);
	else if (redirect && (t->check != CHECK_FOUND || t->checked != redirect))
		put_error(a, "ERR " NO_REDIRECT_TARGET);
	else return true;
	return false;
}

static void forget_writes(struct tracking *t)
{
	own_writes_clear(t);
	if (t->foresight.step != FORESIGHT_BEGUN) t->foresight.step = FORESIGHT_NONE;
}

/* Forgets the client's keys. Returns true if the client may have had keys in its cache. */
static bool forget_keys(struct tracking *t)
{
	const bool had_unknown_keys = has_unknown_keys(t);
	broadcast_leave(t);
	forget_writes(t);
	return read_keys_clear(t) || had_unknown_keys;
}

void tracking_switch_off(struct client_conn *c)
{
	struct tracking *t = tracking_of(c);
	if (!t) return;
	forget_keys(t);
	replica_answers_ignore(t);
	key_prefixes_fini(&t->prefixes);
	tracking_count_at(t, NULL);
	t->mode = (struct tracking_mode){ 0 };
	t->has_chosen = t->must_tell_broken = false;
	t->placed_bytes = t->invalidations.n = t->after_wait.n = 0;
}

static void answer_tracking(struct local_reply *a, struct tracking *t, const struct route *entry)
{
	struct client_conn *c = t->client;
	struct tracking_mode mode;
	struct key_prefixes prefixes;
	const bool is_good = tracking_options_read(a, &t->mode, &t->prefixes, &mode, &prefixes) &&
			     (!mode.is_on || may_switch_on(a, t, entry, mode.redirect));
	t->check = CHECK_NONE;
	t->links_due_us = 0;
	if (is_good) put_status(a, "OK");
	if (!is_good || !mode.is_on) {
		key_prefixes_fini(&prefixes);
		if (is_good) tracking_switch_off(c);
		return;
	}
	key_prefixes_fini(&t->prefixes);
	t->prefixes = prefixes;
	t->mode = mode;
	t->digests = key_servers_digests(c);
	t->used_us = tracking_now(t); /* invalidations must follow this command's reply */
	tracking_count_at(t, client_pool_slot(c, entry->pool)->m);
	c->worker->core.routes.on_failure_as_miss = on_failure_as_miss;
	if (mode.is_broadcast) broadcast_join(t);
}

/* --- the other commands -------------------------------------------------------------------- */

/* Only validates CLIENT CACHING. The command's effect is recorded by tracked_commands.c, which also
 * handles it inside a transaction. */
static void answer_caching(struct local_reply *a, const struct tracking_mode *mode)
{
	const bool is_yes = resp_is(arg(a, 2), "yes");
	if (!is_yes && !resp_is(arg(a, 2), "no")) put_error(a, "ERR syntax error");
	else if (is_yes ? mode->opts_in : mode->opts_out) put_status(a, "OK");
	else
		put_error(
		    a, "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s mode.",
		    is_yes ? "YES" : "NO", is_yes ? "OPTIN" : "OPTOUT");
}

static void answer_state(struct local_reply *a, const struct tracking *t)
{
	const char *flags[8] = { "on" };
	uint32_t count = 1;
	if (t->mode.is_broadcast) flags[count++] = "bcast";
	if (t->mode.opts_in) flags[count++] = "optin";
	if (t->mode.opts_in && t->has_chosen) flags[count++] = "caching-yes";
	if (t->mode.opts_out) flags[count++] = "optout";
	if (t->mode.opts_out && t->has_chosen) flags[count++] = "caching-no";
	if (t->mode.skips_own) flags[count++] = "noloop";
	if (t->mode.is_broken) flags[count++] = "broken_redirect";
	put_map(a, 3);
	put_bulk(a, "flags");
	put_set(a, count);
	for (uint32_t i = 0; i < count; i++) put_bulk(a, flags[i]);
	put_bulk(a, "redirect");
	put_int(a, (int64_t)t->mode.redirect);
	put_bulk(a, "prefixes");
	put_array(a, t->prefixes.count);
	for (uint32_t i = 0; i < t->prefixes.count; i++)
		resp_put_bulk(a->out, t->prefixes.items[i]);
}

bool tracking_answer(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	const uint16_t id = cmd->info->id;
	const bool is_on = c->tracking && c->tracking->is_on;
	if (!is_on && (id != RESP_CLIENT_TRACKING || !resp_is(cmd->argv[2], "on"))) return false;
	struct tracking *t = tracking_get(c);
	struct local_env env = { .session = &c->session };
	struct local_reply a = { .env = &env, .cmd = cmd, .out = &c->worker->core.text };
	scratch_clear(a.out);
	client_count(c, POOL_local_requests, 1);
	if (id == RESP_CLIENT_TRACKING) answer_tracking(&a, t, entry);
	else if (id == RESP_CLIENT_CACHING) answer_caching(&a, &t->mode);
	else if (id == RESP_CLIENT_GETREDIR) put_int(&a, (int64_t)t->mode.redirect);
	else answer_state(&a, t);
	client_say(c, cmd->info, scratch_slice(a.out));
	return true;
}

/* --- closing, and new snapshots ------------------------------------------------------------ */

void tracking_end(struct client_conn *c)
{
	struct tracking *t = tracking_of(c);
	if (!t) return;
	/* With REDIRECT, the cache belongs to the target client, which may not notice that this
	 * connection has closed. So tell the target to invalidate everything. */
	if (t->mode.redirect && (forget_keys(t) || t->invalidations.n > 0))
		redirect_send(t, ALL_KEYS);
	tracking_switch_off(c);
	tracking_free(t);
}

bool tracking_binds(const struct client_conn *c)
{
	const struct tracking *t = tracking_of(c);
	return (t && (t->mode.is_on || t->is_target)) ||
	       client_has_channel(c, SLICE(INVALIDATE_CHANNEL));
}

/* Invalidates the client's keys after a change of the client's user, of its databases, or of the
 * servers that hold those databases. A moving slot of a Redis Cluster does not affect a client with
 * BCAST, because such a client gets the reports of all nodes. */
static void follow_databases(struct tracking *t)
{
	const struct key_digests was = t->digests, is = key_servers_digests(t->client);
	const bool has_moved =
	    t->mode.is_broadcast ? is.servers != was.servers : is.placement != was.placement;
	t->digests = is;
	if (is.names != was.names || (has_moved && has_unknown_keys(t))) {
		invalidate_reads(t, 0);
		forget_keys(t);
		if (t->mode.is_broadcast) broadcast_join(t);
	} else if (has_moved) {
		read_keys_adopt(t);
	}
}

static void follow_snapshot(struct tracking *t)
{
	struct client_conn *c = t->client;
	const struct route *entry = worker_entry(c->worker, c->listener);
	const char *obstacle = entry && worker_entry(c->worker, c->home)
				   ? key_servers_obstacle(entry)
				   : "its pool is gone";
	if (obstacle) {
		log_notice("client %u closed: its keys can no longer be tracked: %s", c->id,
			   obstacle);
		client_close(c);
		return;
	}
	tracking_count_at(t, client_pool_slot(c, entry->pool)->m);
	follow_databases(t);
}

void tracking_adopt(struct worker *w)
{
	struct tracking *t = NULL, *next = NULL;
	if (!w->tracking) return;
	HASH_ITER (hh, w->tracking->by_id, t, next) {
		if (t->mode.is_on) follow_snapshot(t);
	}
	broadcasts_adopt(w);
}

void tracking_end_turn(struct worker *w)
{
	struct tracking *t = NULL;
	LIST_FOREACH (t, &w->tracking->due, due) foreseen_writes_watch_reply(t);
	invalidations_send(w);
}

void tracking_close(struct worker *w)
{
	if (!w->tracking) return;
	broadcasts_close(w);
	worker_tracking_free(w);
}

void tracking_on_login(struct client_conn *c)
{
	if (c->tracking && c->tracking->is_on) follow_databases(tracking_of(c));
}

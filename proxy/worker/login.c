#include "proxy/worker/login.h"

#include "common/proto/memcached/codec_mc_binary.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/used_databases.h"
#include "proxy/redis/users.h"
#include "proxy/session/pace.h"
#include "proxy/session/replies.h"

bool client_may(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct scratch *text = &c->worker->core.text;
	const struct pool_spec *home = client_home(c, entry)->pool->spec;
	/* Perhaps it came before its pool, or there is no password any more. */
	if (!c->session.user) session_begin(&c->session, home);
	if (c->session.unlimited) return true;
	if (home->protocol == PROTOCOL_MEMCACHED) {
		/* It has begun a new login by SASL, which ended the old one, and goes on in text.
		 */
		client_say(c, cmd->info, SLICE("CLIENT_ERROR unauthenticated\r\n"));
		return false;
	}
	scratch_clear(text);
	if (local_redis_may(&c->session, home, cmd, text)) return true;
	struct slice error = scratch_slice(text);
	struct scratch aborted = { 0 };
	client_spoil_transaction(c);
	if (cmd->info->id == RESP_EXEC) {
		client_end_transaction(c);
		scratch_puts(&aborted, SLICE("-EXECABORT Transaction discarded because of: "));
		scratch_put(&aborted, error.p + 1, error.n - 1);
		error = scratch_slice(&aborted);
	}
	session_count_muted(&c->session);
	client_say(c, cmd->info, error);
	scratch_fini(&aborted);
	return false;
}

/* Its listener may lead to a pool of memcached now, which knows no RESP3. */
static const struct route *find_home(struct client_conn *c)
{
	const struct route *home = worker_entry(c->worker, c->home);
	if (home && home->pool->codec->protocol != PROTOCOL_REDIS) c->session.resp = 2;
	return home;
}

bool client_stay_user(struct client_conn *c, struct slice name)
{
	const struct route *home = find_home(c);
	const struct pool_spec *pool = home ? home->pool->spec : NULL;
	const struct redis_user *u = pool ? redis_users_find(pool_users(pool), name) : NULL;
	c->session.user = u;
	c->session.unlimited = u && redis_user_may_all(u);
	return u || !home;
}

void client_stay_nobody(struct client_conn *c)
{
	const struct route *home = find_home(c);
	if (!home) c->session.unlimited = false; /* nobody knows which pool comes next */
	else if (!c->session.unlimited) session_begin(&c->session, home->pool->spec);
}

static bool needs_login(const struct pool_spec *p)
{
	/* With memcached the password is ours, for its servers. */
	if (p->protocol == PROTOCOL_MEMCACHED) return p->sasl_users.count > 0;
	return p->auth_password || p->users.count > 0;
}

bool pool_needs_new_login(const struct pool_spec *is, const char *was)
{
	return strcmp(is->name, was) != 0 && needs_login(is);
}

static bool must_come_anew(const struct worker *w, const struct client_conn *c,
			   const struct snapshot *old)
{
	const struct route *was = c->home < old->entry_count ? old->entries[c->home] : NULL,
			   *is = worker_entry(w, c->home);
	/* Nobody knows which pool comes next. */
	if (was && !is) return needs_login(was->pool->spec);
	return was && pool_needs_new_login(is->pool->spec, was->pool->spec->name);
}

void client_follow_restore(struct client_conn *c)
{
	const struct snapshot_view *view = c->worker->core.view;
	c->session.meets_restore = view && view->snapshot->has_restore;
	const struct route *entry =
	    c->session.meets_restore ? worker_entry(c->worker, c->listener) : NULL;
	if (!entry || !restore_closes_database(&c->session, entry->pool->spec)) return;
	client_spoil_transaction(c);
	if (c->waiter) client_close(c); /* it would pop what is restored */
}

void client_follow_role(struct client_conn *c)
{
	const bool is_read_only = worker_role(c->worker, c->home).is_read_only;
	/* A client that has selected another pool outlives its listener, and stays read-only. */
	if (!is_read_only && !worker_entry(c->worker, c->home)) return;
	if (is_read_only && !c->session.is_read_only && c->transaction) client_spoil_transaction(c);
	c->session.is_read_only = is_read_only;
}

void clients_stay_users(struct worker *w, const struct snapshot *old)
{
	struct client_conn *c, *next;
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		if (must_come_anew(w, c, old)) {
			client_close(c);
			continue;
		}
		client_follow_role(c);
		client_follow_restore(c);
		if (c->flags & CLIENT_DEAD) continue;
		const struct redis_user *was = c->session.user;
		if (!was) {
			client_stay_nobody(c);
			client_look_up_user(c);
			continue;
		}
		bool stays = client_stay_user(c, slice_of(redis_user_name(was)));
		const struct redis_user *is = c->session.user;
		const bool new_rules = is && !redis_user_same(was, is);
		/* It may have subscribed to what its user may not hear any more, or have queued
		 * what he may not do any more. */
		if (new_rules) client_spoil_transaction(c);
		client_look_up_user(c);
		if (!stays || (new_rules && (c->session.subscribed || c->is_monitor)))
			client_close(c);
	}
}

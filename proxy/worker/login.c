/* login.c - who a client is, and whether it may do what it asks for.
 *
 * session.user points into the newest snapshot. When another one comes, the client stays the same
 * user, by the rules of then.
 */

#include "common/proto/memcached/codec_mc_binary.h"
#include "proxy/worker/client.h"
#include "proxy/redis/local.h"

enum { FREE_GUESSES = 10 };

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
	const bool redis = pool && pool->protocol == PROTOCOL_REDIS;
	const struct redis_user *u =
	    pool ? redis_users_find(redis ? &pool->users : &pool->sasl_users, name) : NULL;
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

bool pool_asks_anew(const struct pool_spec *is, const char *was)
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
	return was && pool_asks_anew(is->pool->spec, was->pool->spec->name);
}

void clients_stay_users(struct worker *w, const struct snapshot *old)
{
	struct client_conn *c, *next;
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		if (must_come_anew(w, c, old)) {
			client_close(c);
			continue;
		}
		const struct redis_user *was = c->session.user;
		if (!was) {
			client_stay_nobody(c);
			continue;
		}
		bool stays = client_stay_user(c, slice_of(redis_user_name(was)));
		const struct redis_user *is = c->session.user;
		const bool new_rules = is && !redis_user_same(was, is);
		/* It may have subscribed to what its user may not hear any more, or have queued
		 * what he may not do any more. */
		if (new_rules) client_spoil_transaction(c);
		if (!stays || (new_rules && c->session.subscribed)) client_close(c);
	}
}

bool client_may_enter(const struct client_conn *c, const struct pool_spec *from,
		      const struct pool_spec *to)
{
	const struct redis_user *is = c->session.user;
	if (!to->auth_password && to->users.count == 0) return true;
	if (is) {
		const struct redis_user *same =
		    redis_users_find(&to->users, slice_of(redis_user_name(is)));
		return same && redis_user_same(is, same);
	}
	return from->auth_password && to->auth_password &&
	       strcmp(from->auth_password, to->auth_password) == 0;
}

/* --- memcached clients that have to log in first ------------------------------------------- */

/* The reply to an attempt. */
static void client_try_password(struct client_conn *c, const struct route *entry,
				const struct command *cmd, const struct mc_login *in)
{
	const struct redis_user *u = redis_users_find(&entry->pool->spec->sasl_users, in->user);
	client_count_request(c, entry->pool, cmd->info);
	if (!u || !redis_user_may_enter(u, in->password)) {
		client_tell_wrong_password(c, entry, cmd, in->answer);
		return;
	}
	c->session.user = u;
	c->session.unlimited = true;
	c->session.apart &= APART_BINARY;
	client_say(c, cmd->info, in->welcome);
	client_enter(c, c->listener); /* what is behind it is read in another way */
}

size_t client_log_in(struct client_conn *c, const struct route *entry, const char *data, size_t n,
		     struct parse_resume *resume)
{
	struct mc_login in;
	const bool steps = c->session.apart & APART_STEPS;
	const bool binary = mc_binary_begins(data[0]);
	session_begin(&c->session, entry->pool->spec);
	if (c->session.unlimited) { /* there are no users any more */
		client_enter(c, c->listener);
		return 0;
	}
	enum parse_result r = binary ? mc_binary_parse_login(&c->worker->core.parser, data, n, &in)
				     : mc_parse_login(data, n, &in);
	if (r == PARSE_NEED) {
		resume->need = in.need;
		return 0;
	}
	const struct command cmd = { .info = &mc_ops[MC_AUTH], .error = in.answer };
	c->session.apart = APART_LOCKED | (binary ? APART_BINARY : 0);
	if (in.awaits_step) c->session.apart |= APART_STEPS;
	if (r != PARSE_OK) client_refuse(c, entry, r, &cmd, in.skip);
	else if (in.tries && (steps || !in.steps)) client_try_password(c, entry, &cmd, &in);
	else client_say(c, cmd.info, in.answer);
	return in.consumed;
}

/* --- wrong passwords ----------------------------------------------------------------------- */

/* Each counts for a second. While many do, the next ones are answered only when a second is over:
 * each connection can try one a second. Who knows his password never waits. */

void client_tell_wrong_password(struct client_conn *c, const struct route *entry,
				const struct command *cmd, struct slice error)
{
	metric_add(&client_pool_slot(c, entry->pool)->m[POOL_client_auth_err], 1);
	if (++c->worker->wrong_passwords <= FREE_GUESSES) {
		client_say(c, cmd->info, error);
		return;
	}
	struct request *req = client_request(c, entry, cmd, NULL);
	outq_copy(&c->worker->core.bufs, &req->out, error.p, error.n, error.n);
	c->holds |= HOLD_GUESSED;
}

void client_tell_guess(struct client_conn *c)
{
	struct request *req = c->last; /* nothing was read behind it */
	struct buf_pool *bufs = &c->worker->core.bufs;
	struct slice error;
	c->holds &= (uint8_t)~HOLD_GUESSED;
	struct buf *text = outq_join(bufs, &req->out, &error);
	outq_clear(bufs, &req->out);
	req->start_us = core_now(&c->worker->core); /* it is no slow request */
	client_on_answer(&req->bottom, req,
			 &(struct answer){ .bytes = error, .kind = REPLY_ERROR });
	buf_unref(text);
}

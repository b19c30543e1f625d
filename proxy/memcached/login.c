#include "proxy/memcached/login.h"

#include "common/proto/memcached/codec_mc_binary.h"
#include "proxy/session/guesses.h"
#include "proxy/session/replies.h"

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

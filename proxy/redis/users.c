#include "proxy/redis/users.h"

#include <stdio.h>

#include "common/proto/redis/resp_learnt.h"
#include "proxy/redis/own_client.h"
#include "proxy/redis/used_databases.h"

static const char wrong_password[] =
    "WRONGPASS invalid username-password pair or user is disabled.";

/* Takes as long for a wrong password as for a right one of that length. */
static bool same_secret(struct slice given, const char *secret)
{
	if (given.n != strlen(secret)) return false;
	volatile unsigned char differ = 0;
	for (size_t i = 0; i < given.n; i++) differ |= (unsigned char)(given.p[i] ^ secret[i]);
	return differ == 0;
}

/* Who has the pool's own password may do everything. If there is none, and there are no users
 * either, everybody may, with any password. */
static bool check_password(struct local_reply *a, struct slice user, struct slice password)
{
	const struct pool_spec *pool = a->env->pool;
	struct session *s = a->env->session;
	const struct redis_user *u = redis_users_find(&pool->users, user);
	const bool is_user = u && redis_user_may_enter(u, password);
	/* A user with the pool's own name and password has its rules. */
	bool owner = !(is_user && !redis_user_needs_no_password(u)) &&
		     slice_eq(user, slice_of(session_owner_name(pool))) &&
		     (pool->auth_password ? same_secret(password, pool->auth_password)
					  : pool->users.count == 0);
	if (!owner && !is_user) {
		put_error(a, "%s", wrong_password);
		a->wrong_password = true;
		return false;
	}
	s->user = owner ? NULL : u;
	s->unlimited = owner || redis_user_may_all(u);
	return true;
}

static bool must_authenticate(const struct session *s, const struct pool_spec *pool)
{
	return !s->unlimited && !s->user && (pool->auth_password || pool->users.count > 0);
}

/* BY and GET of SORT read other keys than those that are named. */
static const char *sort_option(const struct command *cmd)
{
	for (uint32_t i = 2; i + 1 < cmd->argc; i++) {
		struct slice option = cmd->argv[i], pattern = cmd->argv[i + 1];
		if (resp_is(option, "get")) return "GET";
		if (resp_is(option, "by") && memchr(pattern.p, '*', pattern.n)) return "BY";
		i += resp_is(option, "limit") ? 2
					      : resp_is(option, "store") || resp_is(option, "by");
	}
	return NULL;
}

static bool may_use_keys(const struct session *s, const struct command *cmd)
{
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		struct slice key = command_key(cmd, i);
		key.p += s->prefix_bytes;
		key.n -= s->prefix_bytes;
		if (!redis_user_may_use_key(s->user, key)) return false;
	}
	return true;
}

static bool may_use_channels(const struct session *s, const struct command *cmd)
{
	const bool pattern = cmd->info->id == RESP_PSUBSCRIBE;
	const bool publish = cmd->info->id == RESP_PUBLISH || cmd->info->id == RESP_SPUBLISH;
	const bool subscribe = cmd->info->id == RESP_SUBSCRIBE || cmd->info->id == RESP_SSUBSCRIBE;
	if (!pattern && !publish && !subscribe) return true;
	for (uint32_t i = 1; i < (publish ? 2 : cmd->argc); i++)
		if (pattern ? !redis_user_may_use_pattern(s->user, cmd->argv[i])
			    : !redis_user_may_use_channel(s->user, cmd->argv[i]))
			return false;
	return true;
}

/* As in Redis, rules mean a renamed command by its original name. */
static bool may_run(const struct redis_user *u, const struct op_info *info)
{
	const struct resp_command *row = resp_command_of(info);
	if (row->rule != RULE_LEARNT) return redis_user_may_run(u, info->id);
	if (learnt_original(row) != RESP_LEARNT) return redis_user_may_run(u, learnt_original(row));
	return redis_user_may_run_learnt(u, learnt_categories(row));
}

static bool may_use_databases(const struct session *s, const struct command *cmd)
{
	const struct database_set *allowed = redis_user_databases(s->user);
	/* These show the requests of all databases. */
	if (cmd->info->id == RESP_MONITOR || cmd->info->id == RESP_SLOWLOG_GET)
		return !allowed->is_confined;
	return command_stays_in(cmd, s, allowed);
}

static bool user_may(const struct session *s, const struct command *cmd, struct scratch *out)
{
	const uint16_t id = cmd->info->id;
	const char *name = cmd->info->name, *what = NULL;
	const bool sorts = id == RESP_SORT || id == RESP_SORT_RO;
	const char *option =
	    sorts && !redis_user_may_use_all_keys(s->user) ? sort_option(cmd) : NULL;
	if (!may_run(s->user, cmd->info)) {
		const char *end = strstr(name, "-block"); /* it says so by an option */
		scratch_printf(out,
			       "-NOPERM this user has no permissions to run the '%.*s' command\r\n",
			       (int)(end ? (size_t)(end - name) : strlen(name)), name);
		return false;
	}
	if (!may_use_databases(s, cmd)) {
		scratch_puts(out, SLICE("-NOPERM No permissions to access database\r\n"));
		return false;
	}
	/* Of some commands of modules it is not known which words are keys. */
	const bool hides_keys = id == RESP_LEARNT && resp_command_of(cmd->info)->why == WHY_KEYS &&
				!redis_user_may_use_all_keys(s->user);
	if (hides_keys || !may_use_keys(s, cmd)) what = "keys";
	else if (!may_use_channels(s, cmd)) what = "channels";
	if (what)
		scratch_printf(out,
			       "-NOPERM this user has no permissions to access one of the %s used "
			       "as arguments\r\n",
			       what);
	else if (option)
		scratch_printf(
		    out, "-ERR %s option of SORT denied due to insufficient ACL permissions.\r\n",
		    option);
	return !what && !option;
}

bool local_redis_may(const struct session *s, const struct pool_spec *pool,
		     const struct command *cmd, struct scratch *out)
{
	switch (cmd->info->id) {
	case RESP_AUTH:
	case RESP_HELLO:
	case RESP_QUIT:
	case RESP_RESET:
	/* Told to anybody, as redis does: it says nothing about the pool. */
	case RESP_NOT_KNOWN:
	case RESP_NOT_ALLOWED: return true;
	}
	if (must_authenticate(s, pool)) {
		scratch_puts(out, SLICE(NOAUTH_REPLY));
		return false;
	}
	return s->unlimited || !s->user || user_may(s, cmd, out);
}

/* The default user needs no password. */
static bool is_open(const struct pool_spec *pool)
{
	struct session s = { 0 };
	session_begin(&s, pool);
	return s.unlimited || s.user;
}

void answer_auth(struct local_reply *a)
{
	if (a->cmd->argc > 3) put_error(a, "ERR syntax error");
	else if (a->cmd->argc == 2 && !a->env->pool->auth_password && is_open(a->env->pool))
		put_error(a, "ERR AUTH <password> called without any password configured for the "
			     "default user. Are you sure your configuration is correct?");
	else if (check_password(a, a->cmd->argc == 3 ? arg(a, 1) : SLICE("default"),
				arg(a, a->cmd->argc - 1)))
		put_status(a, "OK");
}

struct hello {
	int64_t version; /* 0: none given */
	struct slice user, password, name;
	bool has_auth, has_name;
};

/* False: refused, with the error written. */
static bool parse_hello(struct local_reply *a, struct hello *h)
{
	uint32_t argc = a->cmd->argc;
	if (argc >= 2 && !arg_integer(arg(a, 1), &h->version)) {
		put_error(a, "ERR Protocol version is not an integer or out of range");
		return false;
	}
	if (argc >= 2 && (h->version < 2 || h->version > 3)) {
		put_error(a, "NOPROTO unsupported protocol version");
		return false;
	}
	for (uint32_t i = 2; i < argc; i++) {
		uint32_t more = argc - 1 - i;
		if (resp_is(arg(a, i), "auth") && more >= 2) {
			h->has_auth = true;
			h->user = arg(a, ++i);
			h->password = arg(a, ++i);
		} else if (resp_is(arg(a, i), "setname") && more >= 1) {
			h->has_name = true;
			h->name = arg(a, ++i);
			if (!check_client_name(a, h->name)) return false;
		} else {
			put_error(a, "ERR Syntax error in HELLO option '%.*s'",
				  (int)strnlen(arg(a, i).p, arg(a, i).n < 128 ? arg(a, i).n : 128),
				  arg(a, i).p);
			return false;
		}
	}
	return true;
}

void answer_hello(struct local_reply *a)
{
	struct hello h = { 0 };
	struct session *s = a->env->session;
	if (!parse_hello(a, &h)) return;
	if (h.has_auth && !check_password(a, h.user, h.password)) return;
	if (must_authenticate(s, a->env->pool)) {
		put_error(a, "NOAUTH HELLO must be called with the client already authenticated, "
			     "otherwise the HELLO AUTH <user> <pass> option can be used to "
			     "authenticate the client and select the RESP protocol version at the "
			     "same time");
		return;
	}
	if (h.has_name) session_set_name(s, h.name);
	if (h.version) s->resp = (uint8_t)h.version;
	char version[REDIS_VERSION_BYTES];
	local_version_text(a->env, version);
	const bool is_sentinel = a->env->is_sentinel;
	put_map(a, is_sentinel ? 6 : 7);
	put_bulk(a, "server");
	put_bulk(a, "redis");
	put_bulk(a, "version");
	put_bulk(a, version);
	put_bulk(a, "proto");
	put_int(a, s->resp);
	put_bulk(a, "id");
	put_int(a, (int64_t)a->env->client_id);
	put_bulk(a, "mode");
	put_bulk(a, is_sentinel ? "sentinel" : "standalone");
	if (!is_sentinel) {
		put_bulk(a, "role");
		put_bulk(a, s->is_read_only ? "replica" : "master");
	}
	put_bulk(a, "modules");
	put_array(a, 0);
}

#include "proxy/redis/local.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"

/* --- writing ------------------------------------------------------------------------------- */

void put_error(struct local_reply *a, const char *format, ...)
{
	char text[RESP_ERROR_MAX];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	for (char *c = text; *c; c++)
		if (*c == '\r' || *c == '\n') *c = ' ';
	scratch_printf(a->out, "-%s\r\n", text);
}

void put_status(struct local_reply *a, const char *text)
{
	scratch_printf(a->out, "+%s\r\n", text);
}

void put_int(struct local_reply *a, int64_t v)
{
	scratch_printf(a->out, ":%lld\r\n", (long long)v);
}

void put_bulk(struct local_reply *a, const char *text)
{
	resp_put_bulk(a->out, slice_of(text));
}

static bool is_resp3(const struct local_reply *a)
{
	return a->env->session->resp == 3;
}

void put_nil(struct local_reply *a)
{
	scratch_puts(a->out, is_resp3(a) ? SLICE("_\r\n") : SLICE("$-1\r\n"));
}

void put_array(struct local_reply *a, uint64_t n)
{
	resp_put_head(a->out, '*', n);
}

void put_map(struct local_reply *a, uint64_t pairs)
{
	resp_put_head(a->out, is_resp3(a) ? '%' : '*', is_resp3(a) ? pairs : pairs * 2);
}

void put_set(struct local_reply *a, uint64_t n)
{
	resp_put_head(a->out, is_resp3(a) ? '~' : '*', n);
}

void put_text(struct local_reply *a, struct slice text)
{
	if (!is_resp3(a)) {
		resp_put_bulk(a->out, text);
		return;
	}
	resp_put_head(a->out, '=', text.n + 4);
	scratch_puts(a->out, SLICE("txt:"));
	scratch_puts(a->out, text);
	scratch_puts(a->out, SLICE("\r\n"));
}

bool arg_integer(struct slice s, int64_t *value_out)
{
	uint64_t v;
	bool negative = s.n > 1 && s.p[0] == '-';
	const struct slice digits = negative ? (struct slice){ s.p + 1, s.n - 1 } : s;
	/* There is one negative number more than positive ones, and no -0. */
	if (!resp_count(digits, (uint64_t)INT64_MAX + negative, &v) || (negative && v == 0))
		return false;
	*value_out = (int64_t)(negative ? 0 - v : v);
	return true;
}

/* --- the connection ------------------------------------------------------------------------ */

void session_fini(struct session *s)
{
	if (!s->names) return;
	free(s->names->name);
	free(s->names->lib_name);
	free(s->names->lib_ver);
	free(s->names);
	s->names = NULL;
}

static void answer_reset(struct local_reply *a)
{
	struct session *s = a->env->session;
	session_fini(s);
	s->resp = 2;
	s->in_transaction = false;
	s->muted &= MUTED_NOW;
	session_begin(s, a->env->pool);
	put_status(a, "RESET");
}

static void answer_ping(struct local_reply *a)
{
	if (a->cmd->argc == 1) put_status(a, "PONG");
	else if (a->cmd->argc == 2) resp_put_bulk(a->out, arg(a, 1));
	else put_error(a, "ERR wrong number of arguments for 'ping' command");
}

static void answer_echo(struct local_reply *a)
{
	resp_put_bulk(a->out, arg(a, 1));
}

static void answer_quit(struct local_reply *a)
{
	put_status(a, "OK");
}

/* A pool is one database, and clients see it as number 0 whatever its number on the servers. */
static void answer_time(struct local_reply *a)
{
	char text[24];
	put_array(a, 2);
	snprintf(text, sizeof(text), "%llu", (unsigned long long)(a->env->now_us / 1000000));
	put_bulk(a, text);
	snprintf(text, sizeof(text), "%llu", (unsigned long long)(a->env->now_us % 1000000));
	put_bulk(a, text);
}

static void answer_lolwut(struct local_reply *a)
{
	put_text(a, SLICE("Twinring " TWINRING_VERSION ", two rings to serve them all\n"));
}

static void answer_cluster(struct local_reply *a)
{
	put_error(a, "ERR This instance has cluster support disabled");
}

/* The command as redis has it, with one argument for each key that is told: "get" "user:1". */
static void put_slow_command(struct local_reply *a, const struct slow_request *r)
{
	struct scratch text = { 0 };
	const char *bar = strchr(r->info->name, '|'); /* "object|encoding" */
	size_t n = bar ? (size_t)(bar - r->info->name) : strlen(r->info->name);
	put_array(a, 1 + (bar != NULL) + (r->key_count > 0) + (r->key_count > 1));
	resp_put_bulk(a->out, (struct slice){ r->info->name, n });
	if (bar) put_bulk(a, bar + 1);
	noted_key_put(&r->key, &text);
	if (r->key_count > 0) resp_put_bulk(a->out, scratch_slice(&text));
	scratch_clear(&text);
	scratch_printf(&text, "... (%u more keys)", r->key_count - 1);
	if (r->key_count > 1) resp_put_bulk(a->out, scratch_slice(&text));
	scratch_fini(&text);
}

static void put_slowlog(struct local_reply *a, uint64_t most)
{
	struct slow_request *list = xcalloc(NOTABLE_SLOW, sizeof(*list));
	uint32_t count = notable_slow(a->env->notable, list);
	if (count > most) count = (uint32_t)most;
	put_array(a, count);
	for (uint32_t i = 0; i < count; i++) {
		char client[NET_NAME_MAX];
		net_addr_name(&list[i].client, client);
		put_array(a, 6);
		put_int(a, (int64_t)list[i].id);
		put_int(a, (int64_t)(list[i].at_ms / 1000));
		put_int(a, (int64_t)list[i].took_us);
		put_slow_command(a, &list[i]);
		put_bulk(a, client);
		put_bulk(a, list[i].client_name);
	}
	free(list);
}

static void answer_slowlog_get(struct local_reply *a)
{
	int64_t count = 10;
	if (a->cmd->argc > 3)
		put_error(a, "ERR unknown subcommand or wrong number of arguments for 'get'. Try "
			     "SLOWLOG HELP.");
	else if (a->cmd->argc == 3 && (!arg_integer(arg(a, 2), &count) || count < -1))
		put_error(a, "ERR count should be greater than or equal to -1");
	else put_slowlog(a, count < 0 ? NOTABLE_SLOW : (uint64_t)count);
}

static void answer_slowlog_len(struct local_reply *a)
{
	put_int(a, notable_slow_count(a->env->notable));
}

static void answer_slowlog_reset(struct local_reply *a)
{
	notable_reset_slow(a->env->notable);
	put_status(a, "OK");
}

/* LATENCY tells of the same slow requests as SLOWLOG. To Redis they are the event "command". */
static const char latency_event[] = "command";

static void answer_latency_history(struct local_reply *a)
{
	struct slow_request *list = xcalloc(NOTABLE_SLOW, sizeof(*list));
	bool known = slice_eq(arg(a, 2), slice_of(latency_event));
	uint32_t count = known ? notable_slow(a->env->notable, list) : 0;
	put_array(a, count);
	while (count-- > 0) { /* the oldest first */
		put_array(a, 2);
		put_int(a, (int64_t)(list[count].at_ms / 1000));
		put_int(a, (int64_t)(list[count].took_us / 1000));
	}
	free(list);
}

static void answer_latency_latest(struct local_reply *a)
{
	struct slow_request *list = xcalloc(NOTABLE_SLOW, sizeof(*list));
	uint32_t count = notable_slow(a->env->notable, list);
	uint64_t longest_us = 0;
	for (uint32_t i = 0; i < count; i++)
		if (list[i].took_us > longest_us) longest_us = list[i].took_us;
	put_array(a, count > 0);
	if (count > 0) {
		put_array(a, 4);
		put_bulk(a, latency_event);
		put_int(a, (int64_t)(list[0].at_ms / 1000));
		put_int(a, (int64_t)(list[0].took_us / 1000));
		put_int(a, (int64_t)(longest_us / 1000));
	}
	free(list);
}

/* Returns how many events were forgotten. */
static void answer_latency_reset(struct local_reply *a)
{
	bool meant = a->cmd->argc == 2;
	for (uint32_t i = 2; i < a->cmd->argc; i++)
		meant |= slice_eq(arg(a, i), slice_of(latency_event));
	bool any = meant && notable_slow_count(a->env->notable) > 0;
	if (any) notable_reset_slow(a->env->notable);
	put_int(a, any);
}

static void answer_whoami(struct local_reply *a)
{
	put_bulk(a, session_user_name(a->env->session, a->env->pool));
}

static void (*const answers[LOCAL_MAX])(struct local_reply *a) = {
	[LOCAL_ACL_WHOAMI] = answer_whoami,
	[LOCAL_AUTH] = answer_auth,
	[LOCAL_CLIENT_CACHING] = answer_client_caching,
	[LOCAL_CLIENT_GETNAME] = answer_client_getname,
	[LOCAL_CLIENT_GETREDIR] = answer_client_getredir,
	[LOCAL_CLIENT_ID] = answer_client_id,
	[LOCAL_CLIENT_INFO] = answer_client_info,
	[LOCAL_CLIENT_REPLY] = answer_client_reply,
	[LOCAL_CLIENT_SETINFO] = answer_client_setinfo,
	[LOCAL_CLIENT_SETNAME] = answer_client_setname,
	[LOCAL_CLIENT_SWITCH] = answer_client_switch,
	[LOCAL_CLIENT_TRACKING] = answer_client_tracking,
	[LOCAL_CLIENT_TRACKINGINFO] = answer_client_trackinginfo,
	[LOCAL_CLUSTER] = answer_cluster,
	[LOCAL_COMMAND] = answer_command,
	[LOCAL_COMMAND_COUNT] = answer_command_count,
	[LOCAL_COMMAND_DOCS] = answer_command_docs,
	[LOCAL_COMMAND_GETKEYS] = answer_command_getkeys,
	[LOCAL_COMMAND_INFO] = answer_command_info,
	[LOCAL_COMMAND_LIST] = answer_command_list,
	[LOCAL_CONFIG_GET] = answer_config_get,
	[LOCAL_ECHO] = answer_echo,
	[LOCAL_HELLO] = answer_hello,
	[LOCAL_HELP] = answer_help,
	[LOCAL_INFO] = answer_info,
	[LOCAL_LATENCY_HISTORY] = answer_latency_history,
	[LOCAL_LATENCY_LATEST] = answer_latency_latest,
	[LOCAL_LATENCY_RESET] = answer_latency_reset,
	[LOCAL_LOLWUT] = answer_lolwut,
	[LOCAL_PING] = answer_ping,
	[LOCAL_QUIT] = answer_quit,
	[LOCAL_RESET] = answer_reset,
	[LOCAL_SLOWLOG_GET] = answer_slowlog_get,
	[LOCAL_SLOWLOG_LEN] = answer_slowlog_len,
	[LOCAL_SLOWLOG_RESET] = answer_slowlog_reset,
	[LOCAL_TIME] = answer_time,
};

enum local_result local_redis(struct local_env *env, const struct command *cmd, struct scratch *out)
{
	struct local_reply a = { .env = env, .cmd = cmd, .out = out };
	answers[cmd->info->local](&a);
	if (a.wrong_password) return LOCAL_WRONG_PASSWORD;
	if (a.ask_servers) return LOCAL_ASK;
	return cmd->info->local == LOCAL_QUIT ? LOCAL_CLOSE : LOCAL_ANSWERED;
}

/* --- AUTH and HELLO ------------------------------------------------------------------------ */

/* Who the client is, and which dialect it speaks. */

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

static const char *owner_name(const struct pool_spec *pool)
{
	return pool->auth_user ? pool->auth_user : "default";
}

const char *session_user_name(const struct session *s, const struct pool_spec *pool)
{
	return s->user ? redis_user_name(s->user) : owner_name(pool);
}

void session_begin(struct session *s, const struct pool_spec *pool)
{
	if (pool->protocol == PROTOCOL_MEMCACHED) {
		s->user = NULL;
		s->unlimited = pool->sasl_users.count == 0;
		s->apart = s->unlimited ? s->apart & APART_BINARY : s->apart | APART_LOCKED;
		return;
	}
	const struct redis_user *u = redis_users_find(&pool->users, SLICE("default"));
	s->user = u && redis_user_needs_no_password(u) ? u : NULL;
	s->unlimited =
	    s->user ? redis_user_may_all(s->user) : !pool->auth_password && pool->users.count == 0;
}

/* Who has the pool's own password may do everything. If there is none, and there are no users
 * either, everybody may, with any password. */
static bool check_password(struct local_reply *a, struct slice user, struct slice password)
{
	const struct pool_spec *pool = a->env->pool;
	struct session *s = a->env->session;
	const struct redis_user *u = redis_users_find(&pool->users, user);
	bool owner = slice_eq(user, slice_of(owner_name(pool))) &&
		     (pool->auth_password ? same_secret(password, pool->auth_password)
					  : pool->users.count == 0);
	if (!owner && !(u && redis_user_may_enter(u, password))) {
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

static bool user_may(const struct session *s, const struct command *cmd, struct scratch *out)
{
	const uint16_t id = cmd->info->id;
	const char *name = cmd->info->name, *what = NULL;
	const bool sorts = id == RESP_SORT || id == RESP_SORT_RO;
	const char *option =
	    sorts && !redis_user_may_use_all_keys(s->user) ? sort_option(cmd) : NULL;
	if (!redis_user_may_run(s->user, id)) {
		const char *end = strstr(name, "-block"); /* it says so by an option */
		scratch_printf(out,
			       "-NOPERM this user has no permissions to run the '%.*s' command\r\n",
			       (int)(end ? (size_t)(end - name) : strlen(name)), name);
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
		scratch_puts(out, SLICE("-NOAUTH Authentication required.\r\n"));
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
	put_map(a, 7);
	put_bulk(a, "server");
	put_bulk(a, "redis");
	put_bulk(a, "version");
	put_bulk(a, LOCAL_REDIS_VERSION);
	put_bulk(a, "proto");
	put_int(a, s->resp);
	put_bulk(a, "id");
	put_int(a, (int64_t)a->env->client_id);
	put_bulk(a, "mode");
	put_bulk(a, "standalone");
	put_bulk(a, "role");
	put_bulk(a, "master");
	put_bulk(a, "modules");
	put_array(a, 0);
}

/* --- CLIENT -------------------------------------------------------------------------------- */

/* What connections say of themselves, and ask. What they ask of others: client_commands.c. */

enum { NAME_MAX_BYTES = 256 }; /* memory that an idle client may hold by each name */

static bool is_plain(struct slice s)
{
	for (size_t i = 0; i < s.n; i++)
		if (s.p[i] < '!' || s.p[i] > '~') return false;
	return true;
}

static struct session_names *session_names(struct session *s)
{
	if (!s->names) s->names = xcalloc(1, sizeof(*s->names));
	return s->names;
}

static void set_name(char **name, struct slice value)
{
	free(*name);
	*name = NULL;
	if (value.n == 0) return;
	*name = strndup(value.p, value.n);
	if (!*name) abort();
}

bool check_client_name(struct local_reply *a, struct slice name)
{
	bool plain = is_plain(name);
	if (!plain)
		put_error(a, "ERR Client names cannot contain spaces, newlines or special "
			     "characters.");
	else if (name.n > NAME_MAX_BYTES)
		put_error(a, "ERR Client names cannot be longer than %d bytes.", NAME_MAX_BYTES);
	return plain && name.n <= NAME_MAX_BYTES;
}

void session_set_name(struct session *s, struct slice name)
{
	if (name.n || s->names) set_name(&session_names(s)->name, name);
}

void answer_client_setname(struct local_reply *a)
{
	if (!check_client_name(a, arg(a, 2))) return;
	session_set_name(a->env->session, arg(a, 2));
	put_status(a, "OK");
}

void answer_client_getname(struct local_reply *a)
{
	const struct session_names *names = a->env->session->names;
	if (names && names->name) put_bulk(a, names->name);
	else put_nil(a);
}

void answer_client_setinfo(struct local_reply *a)
{
	struct slice what = arg(a, 2), value = arg(a, 3);
	bool lib_name = resp_is(what, "lib-name"), lib_ver = resp_is(what, "lib-ver");
	int shown = (int)(what.n < 64 ? strnlen(what.p, what.n) : 64);
	if (!lib_name && !lib_ver) {
		put_error(a, "ERR Unrecognized option '%.*s'", shown, what.p);
	} else if (!is_plain(value)) {
		put_error(a, "ERR %.*s cannot contain spaces, newlines or special characters.",
			  shown, what.p);
	} else if (value.n > NAME_MAX_BYTES) {
		put_error(a, "ERR %.*s cannot be longer than %d bytes.", shown, what.p,
			  NAME_MAX_BYTES);
	} else {
		struct session_names *names = session_names(a->env->session);
		set_name(lib_name ? &names->lib_name : &names->lib_ver, value);
		put_status(a, "OK");
	}
}

void answer_client_id(struct local_reply *a)
{
	put_int(a, (int64_t)a->env->client_id);
}

static const char *text_of(const char *s)
{
	return s ? s : "";
}

/* With the fields of redis that mean something here. */
void session_describe(const struct local_env *env, const char *command, struct scratch *line)
{
	const struct session *s = env->session;
	struct session_names none = { 0 };
	const struct session_names *names = s->names ? s->names : &none;
	const char *flags = s->subscribed ? "P" : env->waits ? "b" : s->in_transaction ? "x" : "N";
	scratch_printf(line,
		       "id=%llu addr=%s laddr=%s fd=0 name=%s age=%llu idle=%llu flags=%s db=%u ",
		       (unsigned long long)env->client_id, env->peer, env->here,
		       text_of(names->name), (unsigned long long)env->connected_s,
		       (unsigned long long)env->idle_s, flags, s->database);
	scratch_puts(line, SLICE("sub=0 psub=0 ssub=0 multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 "
				 "multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r "));
	scratch_printf(line, "cmd=%s user=%s redir=-1 resp=%d lib-name=%s lib-ver=%s\n", command,
		       session_user_name(s, env->pool), s->resp, text_of(names->lib_name),
		       text_of(names->lib_ver));
}

void answer_client_info(struct local_reply *a)
{
	struct scratch line = { 0 };
	session_describe(a->env, a->cmd->info->name, &line);
	put_text(a, scratch_slice(&line));
	scratch_fini(&line);
}

/* ON or OFF that changes nothing here: who is evicted, and what is touched, the servers decide. */
void answer_client_switch(struct local_reply *a)
{
	if (resp_is(arg(a, 2), "on") || resp_is(arg(a, 2), "off")) put_status(a, "OK");
	else put_error(a, "ERR syntax error");
}

void answer_client_reply(struct local_reply *a)
{
	struct session *s = a->env->session;
	if (resp_is(arg(a, 2), "on")) {
		s->muted = 0;
		put_status(a, "OK");
	} else if (resp_is(arg(a, 2), "off")) {
		s->muted = MUTED_ALWAYS;
	} else if (resp_is(arg(a, 2), "skip")) {
		s->muted |= MUTED_NEXT;
	} else {
		put_error(a, "ERR syntax error");
	}
}

void answer_client_tracking(struct local_reply *a)
{
	if (resp_is(arg(a, 2), "off")) put_status(a, "OK");
	else if (resp_is(arg(a, 2), "on"))
		put_error(a, "ERR 'client tracking' with ON is not supported by this proxy: %s",
			  resp_why_text(WHY_CONNECTION));
	else put_error(a, "ERR syntax error");
}

void answer_client_trackinginfo(struct local_reply *a)
{
	put_map(a, 3);
	put_bulk(a, "flags");
	put_set(a, 1);
	put_bulk(a, "off");
	put_bulk(a, "redirect");
	put_int(a, -1);
	put_bulk(a, "prefixes");
	put_array(a, 0);
}

void answer_client_getredir(struct local_reply *a)
{
	put_int(a, -1);
}

void answer_client_caching(struct local_reply *a)
{
	if (resp_is(arg(a, 2), "yes") || resp_is(arg(a, 2), "no"))
		put_error(a, "ERR CLIENT CACHING can be called only when the client is in tracking "
			     "mode with OPTIN or OPTOUT mode enabled");
	else put_error(a, "ERR syntax error");
}

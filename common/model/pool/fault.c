#include "common/model/pool/fault.h"

#include <string.h>
#include <time.h>

#include "common/base/clock.h"
#include "common/base/scratch.h"

/* In a text of help, %p is the pool, %s the server, and %r redis-cli with the server's address. */
struct fault_words {
	const char *name, *description;
	const char *help;
	const char *in_tree, *in_file; /* the end of the help, by enum fault_pool_source; or NULL */
};

#define PASSWORD_IN_TREE "twinringctl pool set %p auth.password_file=FILE"
#define IN_THE_FILE	 "edit the proxy's file, and reload the proxy"

static const struct fault_words words[FAULT_MAX] = {
	[FAULT_NONE] = { "none", "makes requests fail", "read the log of the proxies" },
	[FAULT_READONLY] = { "READONLY", "answers -READONLY: it is a replica, and refuses writes",
			     "see whose replica it is: %r role. If it has the newest data itself: "
			     "%r replicaof no one. If its primary has taken over: ",
			     "twinringctl replace %p %s HOST:PORT --has-data", IN_THE_FILE },
	[FAULT_OOM] = { "OOM", "is out of memory (-OOM), and refuses writes",
			"give it more memory (Redis: %r config set maxmemory SIZE, and the same "
			"at its replicas first; memcached: -m), or delete keys",
			". To add a server: twinringctl expand %p HOST:PORT NAME" },
	[FAULT_MISCONF] = { "MISCONF",
			    "answers -MISCONF: it cannot write to its disk, and refuses writes",
			    "mend its disk, then save again: %r bgsave" },
	[FAULT_NOREPLICAS] = { "NOREPLICAS",
			       "answers -NOREPLICAS: no replica is in step, so it refuses writes",
			       "start a replica. Which ones it has: %r info replication" },
	[FAULT_NOAUTH] = { "NOAUTH", "answers -NOAUTH: it wants a password",
			   "set the pool's `auth`: ", PASSWORD_IN_TREE, IN_THE_FILE },
	[FAULT_WRONGPASS] = { "WRONGPASS", "answers -WRONGPASS: it refuses the pool's password",
			      "correct the pool's `auth`: ", PASSWORD_IN_TREE, IN_THE_FILE },
	[FAULT_LOADING] = { "LOADING", "answers -LOADING: it is loading its data",
			    "wait for it. How far it is: %r info persistence" },
	[FAULT_MASTERDOWN] = { "MASTERDOWN",
			       "answers -MASTERDOWN: it is a replica that has lost its primary",
			       "see whose replica it is: %r role" },
	[FAULT_BUSY] = { "BUSY", "answers -BUSY: a script blocks it",
			 "stop the script: %r script kill" },
	[FAULT_CLUSTER] = { "CLUSTER", "answers as a node of a Redis Cluster, and refuses keys",
			    "use a server with `cluster-enabled no`",
			    ": twinringctl replace %p %s HOST:PORT" },
	[FAULT_DENIED] = { "DENIED", "answers -DENIED: it runs in protected mode",
			   "give it a password, and set the pool's `auth`: ", PASSWORD_IN_TREE,
			   IN_THE_FILE },
	[FAULT_MAXCLIENTS] = { "MAXCLIENTS", "has too many connections, and refuses new ones",
			       "raise its limit (Redis: %r config set maxclients N; memcached: "
			       "-c)" },
	[FAULT_NO_DB] = { "NODB", "does not have the pool's `redis_db`",
			  "raise `databases` in the server's configuration, and restart it" },
	[FAULT_UNREACHABLE] = { "unreachable", "does not answer",
				"start it again. If it is gone for good: ",
				"twinringctl replace %p %s HOST:PORT", IN_THE_FILE },
	[FAULT_TIMEOUT] = { "timeout", "does not answer in time",
			    "check its host and the network. Slow requests and hot keys: "
			    "twinringctl top %p" },
	[FAULT_OVERLOADED] = { "overloaded", "has more waiting requests than `inflight_max` allows",
			       "look for a hot key or slow requests: twinringctl top %p" },
	[FAULT_TLS] = { "tls", "fails the TLS handshake",
			"the proxy's log has the reason: journalctl -u twinring-proxy" },
	[FAULT_PROTOCOL] = { "protocol", "sends replies that do not fit the requests",
			     "check that the right program listens there: twinringctl servers %p" },
	[FAULT_OLD_TOPOLOGY] = { "old_topology",
				 "proxies refuse requests, as their topology may be out of date",
				 "check the agent of that host: journalctl -u twinring-agent" },
	[FAULT_MOVING] = { "moving", "requests fail because their keys cannot move in time",
			   "see what the change waits for: twinringctl transition status %p" },
	[FAULT_PROXY_MEMORY] = { "proxy_memory", "proxies have reached `memory_max`",
				 "raise it, or look for large values: twinringctl top %p" },
	[FAULT_UNCONFIRMED] = { "unconfirmed", "no replica confirms writes in time",
				"look for a slow replica: twinringctl servers %p" },
};

/* --- which fault it is --------------------------------------------------------------------- */

/* How an error begins, without Redis' '-'. */
static const struct {
	const char *begin;
	enum fault fault;
} refusals[] = {
	{ "READONLY ", FAULT_READONLY },
	{ "OOM ", FAULT_OOM },
	{ "MISCONF ", FAULT_MISCONF },
	{ "NOREPLICAS ", FAULT_NOREPLICAS },
	{ "NOAUTH ", FAULT_NOAUTH },
	{ "WRONGPASS ", FAULT_WRONGPASS },
	{ "LOADING ", FAULT_LOADING },
	{ "MASTERDOWN ", FAULT_MASTERDOWN },
	{ "BUSY ", FAULT_BUSY },
	{ "MOVED ", FAULT_CLUSTER },
	{ "ASK ", FAULT_CLUSTER },
	{ "CLUSTERDOWN ", FAULT_CLUSTER },
	{ "DENIED ", FAULT_DENIED },
	{ "ERR max number of clients reached", FAULT_MAXCLIENTS },
	{ "SERVER_ERROR out of memory", FAULT_OOM },
	{ "CLIENT_ERROR unauthenticated", FAULT_NOAUTH },
	{ "ERROR Too many open connections", FAULT_MAXCLIENTS },
};

static enum fault refusal_at(struct slice text)
{
	for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++)
		if (slice_begins(text, slice_of(refusals[i].begin))) return refusals[i].fault;
	return FAULT_NONE;
}

/* A refusal that follows ": " or ": -". */
static enum fault refusal_within(struct slice text)
{
	enum fault f = FAULT_NONE;
	for (size_t i = 0; f == FAULT_NONE && i + 2 < text.n; i++) {
		if (text.p[i] != ':' || text.p[i + 1] != ' ') continue;
		const size_t at = i + 2 + (text.p[i + 2] == '-');
		f = refusal_at((struct slice){ text.p + at, text.n - at });
	}
	return f;
}

/* Only two errors quote a refusal. Others may quote a client's own words. */
static enum fault refusal_of_line(struct slice line)
{
	if (slice_begins(line, SLICE("-EXECABORT ")) ||
	    slice_begins(line, SLICE("-ERR Error running script "))) /* Redis 6 */
		return refusal_within(line);
	const size_t skip = slice_begins(line, SLICE("-"));
	return refusal_at((struct slice){ line.p + skip, line.n - skip });
}

enum fault fault_of_reply(struct slice reply)
{
	enum fault f = FAULT_NONE;
	/* Lines behind the head of a value are data. */
	while (f == FAULT_NONE && reply.n > 0 && reply.p[0] != '$' && reply.p[0] != '*') {
		const char *end = memchr(reply.p, '\n', reply.n);
		const size_t n = end != NULL ? (size_t)(end - reply.p) + 1 : reply.n;
		f = refusal_of_line((struct slice){ reply.p, n });
		reply = (struct slice){ reply.p + n, reply.n - n };
	}
	return f;
}

enum fault fault_quoted_in(const char *text)
{
	return refusal_within(slice_of(text));
}

enum fault fault_of_error(enum err e)
{
	/* The other errors are caused by a client, or by the end of the proxy. */
	static const uint8_t faults[ERR_MAX] = {
		[ERR_REFUSED] = FAULT_UNREACHABLE,
		[ERR_UNRESOLVED] = FAULT_UNREACHABLE,
		[ERR_CLOSED] = FAULT_UNREACHABLE,
		[ERR_CONNECT] = FAULT_UNREACHABLE,
		[ERR_CONNECT_TIMEOUT] = FAULT_UNREACHABLE,
		[ERR_UNFIT] = FAULT_UNREACHABLE,
		[ERR_TKO] = FAULT_UNREACHABLE,
		[ERR_NO_SERVER] = FAULT_UNREACHABLE,
		[ERR_NO_PRIMARY] = FAULT_UNREACHABLE,
		[ERR_UNREACHABLE] = FAULT_UNREACHABLE,
		[ERR_UNCONFIRMED_LOST] = FAULT_UNREACHABLE,
		[ERR_UNCONFIRMED_PART] = FAULT_UNREACHABLE,
		[ERR_TIMEOUT] = FAULT_TIMEOUT,
		[ERR_LATE] = FAULT_TIMEOUT,
		[ERR_NO_ANSWER] = FAULT_TIMEOUT,
		[ERR_UNCONFIRMED_TIMEOUT] = FAULT_TIMEOUT,
		[ERR_QUEUE_FULL] = FAULT_OVERLOADED,
		[ERR_TLS] = FAULT_TLS,
		[ERR_DESYNC] = FAULT_PROTOCOL,
		[ERR_NOAUTH] = FAULT_NOAUTH,
		[ERR_WRONGPASS] = FAULT_WRONGPASS,
		[ERR_NO_PASSWORD] = FAULT_WRONGPASS,
		[ERR_NO_DB] = FAULT_NO_DB,
		[ERR_READONLY] = FAULT_READONLY,
		[ERR_UNCONFIRMED_SCRIPT] = FAULT_READONLY,
		[ERR_LOADING] = FAULT_LOADING,
		[ERR_NO_REPLICAS] = FAULT_NOREPLICAS,
		[ERR_FENCED] = FAULT_OLD_TOPOLOGY,
		[ERR_STALE] = FAULT_OLD_TOPOLOGY,
		[ERR_OLD_RING] = FAULT_OLD_TOPOLOGY,
		[ERR_MOVING] = FAULT_MOVING,
		[ERR_NOMEM] = FAULT_PROXY_MEMORY,
		[ERR_UNCONFIRMED_NOMEM] = FAULT_PROXY_MEMORY,
		[ERR_UNCONFIRMED] = FAULT_UNCONFIRMED,
		[ERR_UNCONFIRMED_READ] = FAULT_UNCONFIRMED,
		[ERR_UNCONFIRMED_REFUSED] = FAULT_UNCONFIRMED,
	};
	return (enum fault)faults[e];
}

/* --- words --------------------------------------------------------------------------------- */

const char *fault_name(enum fault f)
{
	return words[f].name;
}

enum fault fault_by_name(const char *name)
{
	for (int f = 0; name != NULL && f < FAULT_MAX; f++)
		if (strcmp(words[f].name, name) == 0) return (enum fault)f;
	return FAULT_NONE;
}

const char *fault_description(enum fault f)
{
	return words[f].description;
}

static const char *member_text(const json_t *report, const char *key)
{
	const char *text = json_string_value(json_object_get(report, key));
	return text != NULL ? text : "";
}

/* The date is left out for a moment of today. */
static void put_since(json_int_t since_ms, struct scratch *out)
{
	const time_t since = (time_t)(since_ms / 1000), now = (time_t)(clock_wall_us() / 1000000);
	struct tm then, today;
	char text[32];
	if (since <= 0 || !localtime_r(&since, &then) || !localtime_r(&now, &today)) return;
	const bool is_today = then.tm_year == today.tm_year && then.tm_yday == today.tm_yday;
	if (strftime(text, sizeof(text), is_today ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S", &then) > 0)
		scratch_printf(out, ", since %s", text);
}

json_t *fault_sentence(const json_t *report)
{
	const char *server = member_text(report, "server");
	const enum fault f = fault_by_name(member_text(report, "error"));
	struct scratch text = { 0 };
	if (*server != '\0') scratch_printf(&text, "%s ", server);
	else if (f == FAULT_NONE) scratch_printf(&text, "a proxy ");
	if (json_is_true(json_object_get(report, "is_new_address")))
		scratch_printf(&text, "at its new address %s ", member_text(report, "address"));
	scratch_printf(&text, "%s", words[f].description);
	if (*member_text(report, "detail") != '\0')
		scratch_printf(&text, " (%s)", member_text(report, "detail"));
	put_since(json_integer_value(json_object_get(report, "since")), &text);
	json_t *out = json_stringn(text.p, text.n);
	scratch_fini(&text);
	return out;
}

/* The address is "HOST:PORT", "[IPV6]:PORT", or a path. */
static void put_redis_cli(const json_t *report, struct scratch *out)
{
	const char *address = member_text(report, "primary");
	if (*address == '\0') address = member_text(report, "address");
	const char *colon = strrchr(address, ':');
	scratch_printf(out, "redis-cli");
	if (*address == '/') scratch_printf(out, " -s %s", address);
	if (*address == '/' || colon == NULL) return;
	const int bracket = *address == '[';
	scratch_printf(out, " -h %.*s -p %s", (int)(colon - address) - 2 * bracket,
		       address + bracket, colon + 1);
}

static void put_help(const char *text, const json_t *report, const char *pool, struct scratch *out)
{
	for (const char *c = text; c != NULL && *c != '\0'; c++) {
		if (*c != '%') scratch_put(out, c, 1);
		else if (*++c == 'p') scratch_printf(out, "%s", pool);
		else if (*c == 's') scratch_printf(out, "%s", member_text(report, "server"));
		else put_redis_cli(report, out);
	}
}

/* In place of the help that names a key which a dyn_o_mite.yml cannot have. */
static const char *const dynomite_help[FAULT_MAX] = {
	[FAULT_NOAUTH] = "set `redis_requirepass` in the file, and send SIGHUP",
	[FAULT_WRONGPASS] = "correct `redis_requirepass` in the file, and send SIGHUP",
	[FAULT_DENIED] = "give it a password, set `redis_requirepass` in the file, and send SIGHUP",
	[FAULT_PROXY_MEMORY] = "look for large values, and for a node that hangs",
};

json_t *fault_help(const json_t *report, const char *pool, enum fault_pool_source source)
{
	const enum fault f = fault_by_name(member_text(report, "error"));
	if (source == FAULT_POOL_OF_DYNOMITE && dynomite_help[f] != NULL)
		return json_string(dynomite_help[f]);
	const struct fault_words *w = &words[f];
	struct scratch text = { 0 };
	put_help(w->help, report, pool, &text);
	put_help(source == FAULT_POOL_IN_TREE ? w->in_tree : w->in_file, report, pool, &text);
	json_t *out = json_stringn(text.p, text.n);
	scratch_fini(&text);
	return out;
}

json_t *fault_lacks_sentence(const json_t *report)
{
	const long long keys = json_integer_value(json_object_get(report, "lacking_keys"));
	const long long servers = json_integer_value(json_object_get(report, "uncompared_servers"));
	if (servers > 0)
		return json_sprintf(
		    "%lld server%s restarted, and other racks answer until all keys "
		    "are compared",
		    servers, servers == 1 ? " has" : "s have");
	if (keys <= 0) return NULL;
	return json_sprintf(
	    "this rack lacks writes of %lld key%s; it gets them when it can be reached", keys,
	    keys == 1 ? "" : "s");
}

void fault_lacks_add(json_t *sum, const json_t *report)
{
	static const char *const names[] = { "lacking_keys", "uncompared_servers" };
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const json_int_t n = json_integer_value(json_object_get(report, names[i]));
		if (n > json_integer_value(json_object_get(sum, names[i])))
			json_object_set_new(sum, names[i], json_integer(n));
	}
}

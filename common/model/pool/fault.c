#include "common/model/pool/fault.h"

#include <string.h>

static const struct {
	const char *name, *description;
} words[FAULT_MAX] = {
	[FAULT_NONE] = { "none", "makes requests fail" },
	[FAULT_READONLY] = { "READONLY", "answers -READONLY: it is a replica, and refuses writes" },
	[FAULT_OOM] = { "OOM", "is out of memory (-OOM), and refuses writes" },
	[FAULT_MISCONF] = { "MISCONF",
			    "answers -MISCONF: it cannot write to its disk, and refuses writes" },
	[FAULT_NOPERM] = { "NOPERM",
			   "answers -NOPERM: the pool's user is missing a permission there" },
	[FAULT_NOREPLICAS] = { "NOREPLICAS",
			       "answers -NOREPLICAS: no replica is in sync, so it refuses writes" },
	[FAULT_NOAUTH] = { "NOAUTH", "answers -NOAUTH: it wants a password" },
	[FAULT_WRONGPASS] = { "WRONGPASS", "answers -WRONGPASS: it refuses the pool's password" },
	[FAULT_LOADING] = { "LOADING", "answers -LOADING: it is loading its data" },
	[FAULT_MASTERDOWN] = { "MASTERDOWN",
			       "answers -MASTERDOWN: it is a replica that has lost its primary" },
	[FAULT_BUSY] = { "BUSY", "answers -BUSY: a script blocks it" },
	[FAULT_CLUSTER] = { "CLUSTER", "answers as a node of a Redis Cluster, and refuses keys" },
	[FAULT_DENIED] = { "DENIED", "answers -DENIED: it runs in protected mode" },
	[FAULT_MAXCLIENTS] = { "MAXCLIENTS", "has too many connections, and refuses new ones" },
	[FAULT_NO_DB] = { "NODB", "does not have the pool's `redis_db`" },
	[FAULT_UNREACHABLE] = { "unreachable", "does not answer" },
	[FAULT_TIMEOUT] = { "timeout", "does not answer in time" },
	[FAULT_OVERLOADED] = { "overloaded",
			       "has more waiting requests than `inflight_max` allows" },
	[FAULT_TLS] = { "tls", "fails the TLS handshake" },
	[FAULT_PROTOCOL] = { "protocol", "sends replies that do not fit the requests" },
	[FAULT_IS_REDIS] = { "is_redis",
			     "is a Redis server, but the pool's protocol is memcached" },
	[FAULT_UNCONFIRMED] = { "unconfirmed", "has no replica that confirms writes in time" },
	[FAULT_UNKNOWN_COMMAND] = { "unknown_command",
				    "does not know a command that clients send" },
	[FAULT_SERVER_ERROR] = { "server_error", "answers with SERVER_ERROR" },
	[FAULT_OLD_TOPOLOGY] = { "old_topology",
				 "proxies refuse requests, as their topology may be out of date" },
	[FAULT_MOVING] = { "moving", "requests fail because their keys cannot move in time" },
	[FAULT_PROXY_MEMORY] = { "proxy_memory", "proxies have reached `memory_max`" },
	[FAULT_SPREAD_TRANSACTION] = { "transactions", "proxies keep refusing transactions with "
						       "keys of several servers (-CROSSSLOT)" },
	[FAULT_SPREAD_KEYS] = { "crossslot", "proxies keep refusing commands with keys of several "
					     "servers (-CROSSSLOT)" },
	[FAULT_OTHER_TAGS] = { "keys_together", "proxies keep refusing commands with keys of "
						"several hash tags (-CROSSSLOT)" },
	[FAULT_NO_FLUSH] = { "allow_flush",
			     "proxies keep refusing flushes, as `allow_flush` is off" },
	[FAULT_NO_SCRIPTS] = { "allow_scripts",
			       "proxies keep refusing scripts, as `allow_scripts` is off" },
	[FAULT_NO_KEYLESS] = { "keyless_scripts",
			       "proxies keep refusing scripts without keys, as "
			       "`keyless_scripts` is off, and `broadcast_scripts`, too" },
	[FAULT_NO_CONFIG] = { "allow_config",
			      "proxies keep refusing commands that need `allow_config`" },
	[FAULT_NO_DATABASE] = { "databases", "proxies keep refusing SELECT of a database that the "
					     "pool does not have" },
	[FAULT_VALUE_MAX] = { "value_max",
			      "proxies keep refusing values that are larger than `value_max`" },
	[FAULT_REQUEST_MAX] = { "request_max", "proxies keep refusing requests that are larger "
					       "than `request_max`" },
	[FAULT_REPLY_MAX] = { "reply_max",
			      "proxies keep refusing replies that are larger than `reply_max`" },
	[FAULT_WATCH_MAX] = { "watch_max",
			      "proxies keep refusing WATCH and WAIT, as `watch_max` is reached" },
	[FAULT_CLIENT_LIMIT] = { "client_connections",
				 "proxies refuse new clients, as `client_connections` is reached" },
	[FAULT_FILE_LIMIT] = { "open_files",
			       "proxies refuse new clients, as they have too many open files" },
};

/* --- which fault it is --------------------------------------------------------------------- */

/* The prefixes of servers' errors, without the leading '-' of Redis. */
static const struct {
	const char *begin;
	enum fault fault;
} refusals[] = {
	{ "READONLY ", FAULT_READONLY },
	{ "OOM ", FAULT_OOM },
	{ "MISCONF ", FAULT_MISCONF },
	{ "NOPERM ", FAULT_NOPERM },
	{ "ERR The user executing the script can't ", FAULT_NOPERM }, /* Redis 6 and 7.0 */
	{ "ERR ACL failure in script", FAULT_NOPERM },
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
	{ "ERR max number of clients", FAULT_MAXCLIENTS },
	{ "ERR invalid password", FAULT_WRONGPASS }, /* before Redis 6 */
	{ "SERVER_ERROR out of memory", FAULT_OOM },
	{ "SERVER_ERROR Out of memory", FAULT_OOM },
	{ "CLIENT_ERROR unauthenticated", FAULT_NOAUTH },
	{ "CLIENT_ERROR authentication failure", FAULT_WRONGPASS },
	{ "ERROR Too many open connections", FAULT_MAXCLIENTS },
};

static enum fault refusal_at(struct slice text)
{
	for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++)
		if (slice_begins(text, slice_of(refusals[i].begin))) return refusals[i].fault;
	return FAULT_NONE;
}

/* Find a server's error that is quoted in `text`, after ": " or ": -". */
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

/* EXECABORT and script errors quote the error that caused them, so search inside those two. For all
 * other errors, look only at the prefix. Those errors may quote text from the client, and that text
 * could look like a server error. */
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
	/* Stop at a bulk string or an array, because the following lines are data. */
	while (f == FAULT_NONE && reply.n > 0 && reply.p[0] != '$' && reply.p[0] != '*') {
		const char *end = memchr(reply.p, '\n', reply.n);
		const size_t n = end != NULL ? (size_t)(end - reply.p) + 1 : reply.n;
		f = refusal_of_line((struct slice){ reply.p, n });
		reply = (struct slice){ reply.p + n, reply.n - n };
	}
	return f;
}

enum fault fault_of_server_reply(struct slice reply)
{
	const enum fault f = fault_of_reply(reply);
	if (f != FAULT_NONE) return f;
	if (slice_begins(reply, SLICE("-CROSSSLOT "))) return FAULT_CLUSTER;
	if (slice_begins(reply, SLICE("-ERR unknown command "))) return FAULT_UNKNOWN_COMMAND;
	const bool is_servers = slice_begins(reply, SLICE("SERVER_ERROR ")) &&
				!slice_begins(reply, SLICE("SERVER_ERROR object too large"));
	return is_servers ? FAULT_SERVER_ERROR : FAULT_NONE;
}

enum fault fault_quoted_in(const char *text)
{
	const enum fault f = refusal_at(slice_of(text + (*text == '-')));
	return f != FAULT_NONE ? f : refusal_within(slice_of(text));
}

enum fault fault_of_probe(const char *why)
{
	/* The probe of a memcached pool sends `version`; an error that begins with '-' must come
	 * from Redis. The probe of a Redis pool sends PING; memcached's answer to that is invalid
	 * RESP. */
	if (strstr(why, "version: -") != NULL) return FAULT_IS_REDIS;
	if (strstr(why, ": invalid or too long") != NULL) return FAULT_PROTOCOL;
	return fault_quoted_in(why);
}

enum fault fault_of_error(enum err e)
{
	/* Errors that are not listed are caused by a client or by the proxy's shutdown, so they
	 * give FAULT_NONE. */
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
		[ERR_SLOT_UNSERVED] = FAULT_UNREACHABLE,
		[ERR_CLUSTER_DOWN] = FAULT_UNREACHABLE,
		[ERR_SLOTS_UNKNOWN] = FAULT_UNREACHABLE,
		[ERR_SLOT_MOVING] = FAULT_MOVING,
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
		[ERR_SPLITTING] = FAULT_MOVING,
		[ERR_NO_COPY] = FAULT_UNCONFIRMED,
		[ERR_UNCONFIRMED_PUT_BACK] = FAULT_UNCONFIRMED,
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

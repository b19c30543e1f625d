#include "proxy/redis/info.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/net/net.h"
#include "common/proto/redis/redis_replies.h"
#include "proxy/redis/command_stats.h"
#include "proxy/redis/info_sums.h"

/* --- CONFIG GET ---------------------------------------------------------------------------- */

/* What is true of the proxy. What the servers decide, such as eviction and persistence, they are
 * asked for: see local_redis_complete(). */

static const struct parameter {
	const char *name, *value; /* NULL: see put_value() */
} parameters[] = {
	{ "cluster-enabled", "no" },	{ "databases", NULL },	   { "port", NULL },
	{ "proto-max-bulk-len", NULL }, { "tcp-keepalive", NULL }, { "timeout", "0" },
};

/* Clients take every number below this for a database that they can SELECT. */
static uint64_t database_limit(const struct pool_spec *home)
{
	uint32_t highest = 0;
	for (uint32_t i = 0; i < home->database_count; i++)
		if (home->databases[i].number > highest) highest = home->databases[i].number;
	return (uint64_t)highest + 1;
}

static void put_value(struct local_reply *a, const struct parameter *p)
{
	const struct local_env *env = a->env;
	char digits[24];
	uint64_t number = env->limits->value_max_bytes;
	if (strcmp(p->name, "port") == 0) number = env->port;
	if (strcmp(p->name, "tcp-keepalive") == 0) number = net_keepalive_idle_s(env->fd);
	if (strcmp(p->name, "databases") == 0)
		number = database_limit(env->home ? env->home : env->pool);
	snprintf(digits, sizeof(digits), "%llu", (unsigned long long)number);
	put_bulk(a, p->value ? p->value : digits);
}

/* False: the server's value counts. */
static bool is_own(const struct parameter *p, const struct pool_spec *pool)
{
	return !pool_is_single(pool) || strcmp(p->name, "databases") != 0;
}

static bool is_asked(const struct local_reply *a, const struct parameter *p)
{
	if (!is_own(p, a->env->home ? a->env->home : a->env->pool)) return false;
	for (uint32_t i = 2; i < a->cmd->argc; i++)
		if (glob_matches(arg(a, i), slice_of(p->name), GLOB_ANY_CASE)) return true;
	return false;
}

void answer_config_get(struct local_reply *a)
{
	a->ask_servers = true;
	enum { COUNT = sizeof(parameters) / sizeof(parameters[0]) };
	bool asked[COUNT];
	uint32_t n = 0;
	for (uint32_t i = 0; i < COUNT; i++) n += asked[i] = is_asked(a, &parameters[i]);
	put_map(a, n);
	for (uint32_t i = 0; i < COUNT; i++) {
		if (!asked[i]) continue;
		put_bulk(a, parameters[i].name);
		put_value(a, &parameters[i]);
	}
}

/* --- INFO ---------------------------------------------------------------------------------- */

/* The figures that exporters, job queues and people look for, by redis' own names. What only the
 * servers know is left out, unless they tell. */

struct info {
	const struct local_env *env;
	struct local_figures f;
	struct scratch text;
};

typedef unsigned long long ull;

static void section_server(struct info *i)
{
	char version[REDIS_VERSION_BYTES];
	local_version_text(i->env, version);
	scratch_printf(&i->text,
		       "redis_version:%s\r\nredis_mode:standalone\r\ntwinring_version:%s\r\n"
		       "arch_bits:%zu\r\nmultiplexing_api:epoll\r\nprocess_id:%ld\r\n"
		       "tcp_port:%u\r\nserver_time_usec:%llu\r\nuptime_in_seconds:%llu\r\n"
		       "uptime_in_days:%llu\r\n",
		       version, TWINRING_VERSION, sizeof(void *) * 8, (long)getpid(), i->env->port,
		       (ull)i->env->now_us, (ull)i->f.uptime_s, (ull)(i->f.uptime_s / 86400));
}

static void section_clients(struct info *i)
{
	scratch_printf(
	    &i->text, "connected_clients:%llu\r\nblocked_clients:%llu\r\ntracking_clients:%llu\r\n",
	    (ull)i->f.clients, (ull)i->f.blocked_clients, (ull)i->f.tracking_clients);
}

static void section_memory(struct info *i)
{
	(void)i; /* that of the proxy is in section Twinring */
}

static void section_persistence(struct info *i)
{
	scratch_puts(&i->text, SLICE("loading:0\r\n"));
}

static void section_stats(struct info *i)
{
	scratch_printf(&i->text,
		       "total_connections_received:%llu\r\ntotal_commands_processed:%llu\r\n"
		       "total_net_input_bytes:%llu\r\n"
		       "total_net_output_bytes:%llu\r\nkeyspace_hits:%llu\r\n"
		       "keyspace_misses:%llu\r\n",
		       (ull)i->f.clients_total, (ull)i->f.requests, (ull)i->f.client_bytes_in,
		       (ull)i->f.client_bytes_out, (ull)i->f.hits, (ull)i->f.misses);
	if (i->env->stats)
		scratch_printf(&i->text, "total_error_replies:%llu\r\n",
			       (ull)command_stats_error_total(i->env->stats));
}

/* A read-only listener poses as the replica of another listener on this host. */
static struct slice master_host(const struct local_env *env)
{
	const char *colon = env->port != 0 ? strrchr(env->here, ':') : NULL;
	if (!colon) return SLICE("127.0.0.1");
	const size_t bracket = env->here[0] == '[';
	return (struct slice){ env->here + bracket, (size_t)(colon - env->here) - 2 * bracket };
}

static void section_replication(struct info *i)
{
	const struct local_env *env = i->env;
	const struct slice host = master_host(env);
	if (env->pool_fails) scratch_puts(&i->text, SLICE("role:none\r\n"));
	else if (!env->session->is_read_only) scratch_puts(&i->text, SLICE("role:master\r\n"));
	else
		scratch_printf(&i->text,
			       "role:slave\r\nmaster_host:%.*s\r\nmaster_port:%u\r\n"
			       "master_link_status:up\r\nmaster_sync_in_progress:0\r\n"
			       "slave_read_only:1\r\n",
			       (int)host.n, host.p, env->master_port);
	scratch_puts(&i->text, SLICE("connected_slaves:0\r\n"));
}

/* Like INFO, it names no instance. A pool has no replication offset, so that is 0. */
void answer_role(struct local_reply *a)
{
	if (!a->env->session->is_read_only) {
		put_array(a, 3);
		put_bulk(a, "master");
		put_int(a, 0);
		put_array(a, 0);
		return;
	}
	put_array(a, 5);
	put_bulk(a, "slave");
	resp_put_bulk(a->out, master_host(a->env));
	put_int(a, a->env->master_port);
	put_bulk(a, "connected");
	put_int(a, 0);
}

static void put_seconds(struct info *i, const char *name, uint64_t us)
{
	scratch_printf(&i->text, "%s:%llu.%06llu\r\n", name, (ull)(us / 1000000),
		       (ull)(us % 1000000));
}

static void section_cpu(struct info *i)
{
	put_seconds(i, "used_cpu_sys", i->f.rusage_system_us);
	put_seconds(i, "used_cpu_user", i->f.rusage_user_us);
}

static void section_commands(struct info *i)
{
	if (i->env->stats) command_stats_put(i->env->stats, &i->text);
}

static void section_errors(struct info *i)
{
	if (i->env->stats) command_stats_put_errors(i->env->stats, &i->text);
}

static void section_cluster(struct info *i)
{
	scratch_puts(&i->text, SLICE("cluster_enabled:0\r\n"));
}

static void section_twinring(struct info *i)
{
	scratch_printf(&i->text,
		       "pool:%s\r\nthreads:%u\r\nservers:%u\r\nservers_down:%u\r\n"
		       "server_connections:%llu\r\nproxy_memory:%llu\r\n",
		       i->env->pool->name ? i->env->pool->name : "", i->f.threads,
		       i->f.server_count, i->f.servers_down, (ull)i->f.server_connections,
		       (ull)i->f.rss_bytes);
}

static const struct section {
	const char *name, *title;
	void (*write)(struct info *i); /* NULL: only servers can tell */
	bool servers_know;	       /* ... more than we do         */
} sections[] = {
	{ "server", "Server", section_server, true },
	{ "clients", "Clients", section_clients, false },
	{ "memory", "Memory", section_memory, true },
	{ "persistence", "Persistence", section_persistence, true },
	{ "stats", "Stats", section_stats, true },
	{ "replication", "Replication", section_replication, false },
	{ "cpu", "CPU", section_cpu, false },
	{ "commandstats", "Commandstats", section_commands, true },
	{ "errorstats", "Errorstats", section_errors, false },
	{ "cluster", "Cluster", section_cluster, false },
	{ "twinring", "Twinring", section_twinring, false },
	{ "keyspace", "Keyspace", NULL, true },
};

bool info_wants_section(const struct command *cmd, const char *name)
{
	const bool is_default = strcmp(name, "commandstats") != 0;
	if (cmd->argc == 1) return is_default;
	for (uint32_t i = 1; i < cmd->argc; i++) {
		struct slice s = cmd->argv[i];
		if (resp_is(s, name) || (is_default && resp_is(s, "default")) ||
		    resp_is(s, "all") || resp_is(s, "everything"))
			return true;
	}
	return false;
}

void answer_info(struct local_reply *a)
{
	struct info info = { .env = a->env };
	if (a->env->figures) a->env->figures(a->env->ctx, &info.f);
	for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
		if (!info_wants_section(a->cmd, sections[i].name)) continue;
		a->ask_servers |= sections[i].servers_know;
		if (!sections[i].write) continue;
		if (info.text.n) scratch_puts(&info.text, SLICE("\r\n"));
		scratch_printf(&info.text, "# %s\r\n", sections[i].title);
		sections[i].write(&info);
	}
	put_text(a, scratch_slice(&info.text));
	scratch_fini(&info.text);
}

/* --- what the servers say ------------------------------------------------------------------ */

/* INFO and CONFIG GET are completed by the servers. What differs between them is left out, and so
 * are passwords. */

struct info_question info_question_of(const struct command *cmd)
{
	struct info_question q = { .has_keyspace = info_wants_section(cmd, "keyspace") };
	uint32_t count = 0;
	for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
		if (!sections[i].servers_know || !info_wants_section(cmd, sections[i].name))
			continue;
		q.section = sections[i].name;
		count++;
	}
	if (count != 1) q.section = info_wants_section(cmd, "commandstats") ? "all" : "";
	return q;
}

static void put_field(struct scratch *out, struct slice name, struct slice value)
{
	scratch_puts(out, name);
	scratch_put(out, ":", 1);
	scratch_puts(out, value);
	scratch_puts(out, SLICE("\r\n"));
}

/* Our own fields, then those that only servers know. */
static void put_section(struct scratch *out, struct slice own, struct slice theirs)
{
	struct info_line f;
	for (struct slice rest = own; redis_info_next(&rest, &f);) {
		const bool servers_decide =
		    slice_eq(f.name, SLICE("redis_version")) || slice_eq(f.name, SLICE("loading"));
		const struct slice told =
		    servers_decide ? redis_info_field(theirs, f.name) : (struct slice){ 0 };
		put_field(out, f.name, told.p ? told : f.value);
	}
	while (redis_info_next(&theirs, &f)) {
		/* Valkey's name for redis_mode. Its clients would switch to the Cluster's protocol.
		 */
		if (slice_eq(f.name, SLICE("server_mode"))) f.value = SLICE("standalone");
		if (!redis_info_field(own, f.name).p) put_field(out, f.name, f.value);
	}
}

static bool lists_all_databases(const struct local_told *t)
{
	return t->has_databases && pool_is_single(t->pool);
}

static void put_keyspace(struct scratch *out, struct slice theirs, const struct local_told *t)
{
	const struct slice keys = redis_info_field(theirs, SLICE("db0"));
	struct info_line f;
	if (!lists_all_databases(t)) {
		if (keys.p) scratch_printf(out, "db%u:%.*s\r\n", t->database, (int)keys.n, keys.p);
		return;
	}
	while (redis_info_next(&theirs, &f)) {
		uint64_t number = 0;
		/* The server may still have the old copy of a database that was split off. */
		if (!slice_number_after(f.name, "db", &number) || !pool_database(t->pool, number))
			put_field(out, f.name, f.value);
	}
}

void info_complete(const struct local_told *t, struct slice sums, bool has_keyspace,
		   struct scratch *out)
{
	struct session session = { .resp = t->resp };
	struct local_env env = { .session = &session };
	struct scratch text = { 0 };
	const struct slice own = redis_info_text(t->own);
	for (size_t s = 0; s < sizeof(sections) / sizeof(sections[0]); s++) {
		const struct slice ours = redis_info_section(own, sections[s].title);
		const struct slice theirs = redis_info_section(sums, sections[s].title);
		if (sections[s].write ? !ours.p : !has_keyspace || !theirs.p) continue;
		if (text.n) scratch_puts(&text, SLICE("\r\n"));
		scratch_printf(&text, "# %s\r\n", sections[s].title);
		if (sections[s].write == section_commands)
			command_stats_put_timed(ours, theirs, &text);
		else if (sections[s].write) put_section(&text, ours, theirs);
		else put_keyspace(&text, theirs, t);
	}
	put_text(&(struct local_reply){ .env = &env, .out = out }, scratch_slice(&text));
	scratch_fini(&text);
}

/* CONFIG GET answers with names and values in turn. */

static bool next_pair(struct slice *values, struct slice *name_out, struct slice *value_out)
{
	if (!values->n) return false;
	*name_out = resp_next_value(values);
	*value_out = resp_next_value(values);
	return value_out->n > 0; /* an odd one ends here */
}

/* *next: as in find_field(). */
static bool has_pair(struct slice pairs, struct slice *next, struct slice name, struct slice value)
{
	struct slice n, v, ahead = *next;
	if (next_pair(&ahead, &n, &v) && slice_eq(n, name)) {
		*next = ahead;
		return slice_eq(v, value);
	}
	while (next_pair(&pairs, &n, &v))
		if (slice_eq(n, name)) {
			*next = pairs;
			return slice_eq(v, value);
		}
	return false;
}

static bool is_secret(struct slice name)
{
	/* redis gives the name back as the client wrote it: MASTERAUTH */
	for (size_t i = 0; i + 4 <= name.n; i++)
		if (strncasecmp(name.p + i, "pass", 4) == 0 ||
		    strncasecmp(name.p + i, "auth", 4) == 0)
			return true;
	return false;
}

static bool is_ours(struct slice name, const struct local_told *t)
{
	for (size_t i = 0; i < sizeof(parameters) / sizeof(parameters[0]); i++)
		if (resp_is(resp_text(name), parameters[i].name))
			return !t->has_databases || strcmp(parameters[i].name, "databases") != 0;
	return false;
}

static void complete_config(struct local_reply *a, const struct local_told *t,
			    const struct slice *replies, uint32_t count)
{
	struct scratch text = { 0 };
	struct slice *next = xcalloc(count, sizeof(*next)), name, value;
	uint64_t pairs = 0;
	for (struct slice rest = resp_contents(t->own); next_pair(&rest, &name, &value); pairs++) {
		scratch_puts(&text, name);
		scratch_puts(&text, value);
	}
	for (uint32_t i = 0; i < count; i++) next[i] = resp_contents(replies[i]);
	for (struct slice rest = next[0]; next_pair(&rest, &name, &value);) {
		bool same = !is_ours(name, t) && !is_secret(name);
		for (uint32_t i = 1; i < count && same; i++)
			same = has_pair(resp_contents(replies[i]), &next[i], name, value);
		if (!same) continue;
		scratch_puts(&text, name);
		scratch_puts(&text, value);
		pairs++;
	}
	put_map(a, pairs);
	scratch_puts(a->out, scratch_slice(&text));
	free(next);
	scratch_fini(&text);
}

void local_redis_complete(const struct local_told *t, struct scratch *out)
{
	if (t->info->local == LOCAL_INFO) {
		struct scratch sums = { 0 };
		info_sums_put(t->replies,
			      lists_all_databases(t) ? INFO_ALL_DATABASES : t->pool->redis_db,
			      &sums);
		info_complete(t, scratch_slice(&sums), true, out);
		scratch_fini(&sums);
		return;
	}
	struct session session = { .resp = t->resp };
	struct local_env env = { .session = &session };
	struct local_reply a = { .env = &env, .out = out };
	struct slice rest = t->replies;
	uint32_t count = 0;
	for (; rest.n; count++) resp_next_value(&rest);
	struct slice *replies = xcalloc(count + 1, sizeof(*replies));
	for (rest = t->replies, count = 0; rest.n;) replies[count++] = resp_next_value(&rest);
	if (count == 0) scratch_puts(out, t->own);
	else complete_config(&a, t, replies, count);
	free(replies);
}

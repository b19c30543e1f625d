#include "tests/sim/cluster/cluster.h"

#include <check.h>
#include <ftw.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "agent/agent.h"
#include "agent/config/agent_options.h"
#include "agent/store/store_zk.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/import/load.h"
#include "common/model/pool/ring_body.h"
#include "common/model/pool/spec.h"
#include "proxy/process/control/hooks.h"
#include "proxy/process/proxy.h"
#include "tests/sim/cluster/cache_server.h"
#include "tests/sim/cluster/store_memory.h"
#include "tests/sim/fake_io.h"
#include "tests/sim/fake_threads.h"

enum { HOSTS_MAX = 4, CLIENT_PORT = 11211, TEXT_SHOWN = 100, STEP_MS = 10 };

struct host {
	char name[16];
	struct io_loop loop;
	struct agent_config *config;
	struct agent *agent;
	struct store *store;
	pthread_t thread;
	struct io_timer stop;
	bool stopped;
};

static struct {
	struct io_loop loop; /* of what is no program: the store */
	struct memory_tree *tree;
	struct cache_server *servers[CLUSTER_SERVERS];
	struct spec *pools[CLUSTER_SERVERS + 1]; /* by how many servers they have */
	struct host *hosts[HOSTS_MAX];		 /* those that run */
	struct proxy proxy;
	struct options proxy_options;
	pthread_t proxy_thread;
	bool proxy_runs, proxy_serves;
	struct sock *client;
	const char *agent_lines, *pool_lines; /* or NULL */
	bool stops_at_step, is_at_step;
	uint64_t began_us;
	struct scratch trace;
} cluster;

/* The same path for each run, as programs tell others of it. */
static char dir[64];

/* --- the trace ----------------------------------------------------------------------------- */

static void trace(const char *where, const char *name, struct slice text)
{
	scratch_printf(&cluster.trace, "%.6f %s %s %zu %016llx ", cluster_seconds(), where, name,
		       text.n, (unsigned long long)XXH3_64bits(text.p, text.n));
	scratch_put_printable(&cluster.trace, text, TEXT_SHOWN);
	scratch_puts(&cluster.trace, SLICE("\n"));
}

static void on_store_change(void *ctx, const char *path, struct slice data)
{
	(void)ctx;
	trace(data.p ? "store" : "store, deleted", path, data.p ? data : SLICE(""));
	if (strcmp(path, "pools/main/state") == 0) cluster.is_at_step = cluster.stops_at_step;
}

static void on_socket_write(const struct sock *s, const char *bytes, size_t n)
{
	char name[16];
	snprintf(name, sizeof(name), "%d", s->fd - FAKE_FD);
	trace(s->port	? "to server"
	      : s->peer ? "control"
			: "to client",
	      name, (struct slice){ bytes, n });
}

/* --- time ---------------------------------------------------------------------------------- */

/* false: nothing can happen before time passes. */
static bool cluster_turn(void)
{
	bool any = false;
	for (int i = 0; i < CLUSTER_SERVERS; i++) any |= cache_server_turn(cluster.servers[i]);
	if (fake_loop_is_ready(&cluster.loop)) {
		io_loop_turn(&cluster.loop);
		any = true;
	}
	return !cluster.is_at_step && (fake_threads_turn() || any);
}

static void cluster_settle(void)
{
	uint32_t turns = 0;
	while (cluster_turn()) ck_assert_msg(++turns < 1000000, "the cluster spins");
}

void cluster_pass_ms(uint64_t ms)
{
	uint64_t end = clock_now_us() + ms * 1000;
	cluster_settle();
	while (clock_now_us() < end && !cluster.is_at_step) {
		uint64_t next = fake_next_timer_us(), wake = fake_threads_wake_us();
		if (wake < next) next = wake;
		if (next > end) next = end;
		if (next > clock_now_us()) fake_pass_us(next - clock_now_us());
		cluster_settle();
	}
}

void cluster_pass_or_fail(const char *what, double end)
{
	ck_assert_msg(cluster_seconds() < end, "not in time: %s\nstate: %s\nstatus: %s", what,
		      memory_tree_read(cluster.tree, "pools/main/state"),
		      memory_tree_read(cluster.tree, "pools/main/status"));
	cluster_pass_ms(STEP_MS);
}

void cluster_await_step(void)
{
	cluster.stops_at_step = true;
	cluster_await(cluster.is_at_step, 120);
	cluster.stops_at_step = cluster.is_at_step = false;
}

double cluster_seconds(void)
{
	return (double)(clock_now_us() - cluster.began_us) / 1e6;
}

/* --- agents -------------------------------------------------------------------------------- */

/* The agents' way to a store: ours, in place of ZooKeeper's. */
enum err store_zk_new(struct io_loop *l, const char *servers, const char *digest,
		      uint32_t session_ms, const struct store_events *events,
		      struct store **store_out, struct err_at *where_out)
{
	(void)servers, (void)digest, (void)where_out;
	struct host *h = (struct host *)((char *)l - offsetof(struct host, loop));
	*store_out = h->store = store_memory_new(cluster.tree, l, session_ms, events);
	return ERR_NONE;
}

/* Our store has no rights. */
void store_zk_share_open_tree(struct store *s)
{
	(void)s;
}

/* It is one server, with the tree. */
void store_zk_look_for_tree(struct store *s)
{
	(void)s;
}

void store_zk_follow(struct store *s, struct store *found)
{
	(void)s, (void)found;
}

/* Where the running agent of this name is kept; "": where another one can be. */
static struct host **host_slot(const char *name)
{
	for (int i = 0; i < HOSTS_MAX; i++) {
		struct host *h = cluster.hosts[i];
		if (strcmp(h ? h->name : "", name) == 0) return &cluster.hosts[i];
	}
	ck_abort_msg("no agent runs on host '%s'", name);
}

static void host_on_stop(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct host *h = owner;
	h->stopped = true;
}

static void *agent_main(void *arg)
{
	struct host *h = arg;
	struct err_at at = { 0 };
	enum err e = agent_new(&h->loop, h->config, &h->agent, &at);
	ck_assert_msg(e == ERR_NONE, "%s: %s", at.where, at.why);
	while (!h->stopped) io_loop_turn(&h->loop);
	agent_free(&h->agent);
	return NULL;
}

void cluster_start_agent(const char *host, bool coordinates)
{
	struct host *h = calloc(1, sizeof(*h));
	struct scratch text = { 0 };
	struct agent_options options = { 0 };
	struct config_issues issues = { 0 };
	scratch_printf(&text,
		       "source: zk:store:2181\nid: %s\nhost: %s\ncoordinator: %s\n"
		       "run_dir: %s/%s\nstate_dir: %s/%s\n",
		       host, host, coordinates ? "true" : "false", dir, host, dir, host);
	if (cluster.agent_lines) scratch_puts(&text, slice_of(cluster.agent_lines));
	char path[100];
	snprintf(path, sizeof(path), "%s/%s", dir, host);
	mkdir(path, 0700); /* unless it was started before */
	agent_config_parse(text.p, text.n, host, &options, &h->config, &issues);
	ck_assert_msg(h->config != NULL, "%s", issues.count ? issues.items[0].at.why : "?");
	config_issues_fini(&issues);
	scratch_fini(&text);
	snprintf(h->name, sizeof(h->name), "%s", host);
	io_loop_init(&h->loop);
	io_timer_init(&h->stop, &h->loop, host_on_stop, h);
	h->thread = fake_thread_start(agent_main, h);
	*host_slot("") = h;
}

void cluster_configure_agents(const char *lines)
{
	cluster.agent_lines = lines;
}

void cluster_pause_agent(const char *host, bool is_paused)
{
	fake_thread_pause((*host_slot(host))->thread, is_paused);
}

void cluster_kill_agent(const char *host)
{
	struct host **slot = host_slot(host), *h = *slot;
	trace("killed", host, SLICE(""));
	fake_thread_kill(h->thread);
	fake_loop_kill(&h->loop);
	store_memory_abandon(h->store);
	*slot = NULL; /* its memory stays with its thread */
}

static void host_stop(struct host *h)
{
	if (!h) return;
	io_timer_set(&h->stop, 0);
	cluster_await(fake_thread_has_ended(h->thread), 10);
	io_loop_fini(&h->loop);
	agent_config_free(&h->config);
	free(h);
}

/* --- the proxy ----------------------------------------------------------------------------- */

static void proxy_on_ready(struct proxy *p, void *ctx)
{
	(void)p, (void)ctx;
	cluster.proxy_serves = true;
}

static void *proxy_main(void *config)
{
	struct err_at at = { 0 };
	enum err e =
	    proxy_init(&cluster.proxy, &cluster.proxy_options, config, &control_hooks, NULL, &at);
	ck_assert_msg(e == ERR_NONE, "%s: %s", at.where, at.why);
	proxy_run(&cluster.proxy, proxy_on_ready, NULL);
	proxy_fini(&cluster.proxy);
	return NULL;
}

void cluster_start_proxy(const char *host)
{
	struct scratch text = { 0 };
	struct config *config = NULL;
	struct config_issues issues = { 0 };
	scratch_printf(&text,
		       "proxy:\n  threads: 1\n  control: %s/%s/proxy.sock\n"
		       "listeners:\n  - listen: 127.0.0.1:%d\n    pool: main\n",
		       dir, host, CLIENT_PORT);
	config_parse(text.p, text.n, "proxy", &config, &issues);
	ck_assert_msg(config != NULL, "%s", issues.count ? issues.items[0].at.why : "?");
	config_issues_fini(&issues);
	scratch_fini(&text);
	cluster.proxy_options = (struct options){ .config_file = "none" };
	cluster.proxy_thread = fake_thread_start(proxy_main, config);
	cluster.proxy_runs = true;
	cluster_await(cluster.proxy_serves, 20);
	cluster.client = fake_dial(CLIENT_PORT);
	ck_assert_ptr_nonnull(cluster.client);
}

void cluster_cut_control(void)
{
	trace("cut", "control", SLICE(""));
	for (int fd = FAKE_FD; fd < FAKE_FD + (int)fake_sock_count(); fd++)
		if (fake_sock(fd)->peer && !fake_sock(fd)->closed) fake_cut(fake_sock(fd));
}

static void proxy_stop(void)
{
	if (!cluster.proxy_runs) return;
	cluster.client->eof = true;
	cluster_settle();
	proxy_drain(&cluster.proxy);
	cluster_await(fake_thread_has_ended(cluster.proxy_thread), 20);
}

/* --- the pool ------------------------------------------------------------------------------ */

void cluster_set_health(uint32_t server, enum cache_health health)
{
	cache_server_set_health(cluster.servers[server], health);
}

void cluster_configure_pool(const char *lines)
{
	cluster.pool_lines = lines;
}

static void pool_text(uint32_t count, struct scratch *out)
{
	/* Without a gutter or misses, each failure shows. */
	scratch_printf(out, "protocol: memcached\non_error: error\n%sservers:\n",
		       cluster.pool_lines ? cluster.pool_lines : "health: {probe: none}\n");
	for (uint32_t i = 0; i < count; i++)
		scratch_printf(out, "  - 127.0.0.1:%u:1 s%u\n", CLUSTER_PORT + i, i);
	scratch_put(out, "", 1);
}

static const struct pool_spec *pool_of(uint32_t count)
{
	struct config_issues issues = { 0 };
	struct scratch text = { 0 };
	if (cluster.pools[count]) return cluster.pools[count]->pool;
	pool_text(count, &text);
	spec_parse(text.p, text.n - 1, "main", "spec", &cluster.pools[count], &issues);
	ck_assert_msg(cluster.pools[count] != NULL, "%s",
		      issues.count ? issues.items[0].at.why : "?");
	config_issues_fini(&issues);
	scratch_fini(&text);
	return cluster.pools[count]->pool;
}

void cluster_resize_pool(uint32_t count)
{
	struct scratch text = { 0 };
	pool_text(count, &text);
	memory_tree_write(cluster.tree, "pools/main/spec", text.p);
	scratch_fini(&text);
}

bool cluster_has_settled(uint32_t count)
{
	char hex[RING_HEX_CHARS + 1];
	struct scratch body = { 0 };
	const char *state = memory_tree_read(cluster.tree, "pools/main/state");
	ck_assert_int_eq(ring_body_print(pool_of(count), &body, hex), ERR_NONE);
	scratch_fini(&body);
	return state && !strstr(state, "\"transition\"") && strstr(state, hex);
}

bool cluster_moves_keys(void)
{
	const char *text = memory_tree_read(cluster.tree, "pools/main/state");
	return text && strstr(text, "\"dual\"");
}

const char *cluster_read(const char *path)
{
	return memory_tree_read(cluster.tree, path);
}

void cluster_write(const char *path, const char *text)
{
	memory_tree_write(cluster.tree, path, text);
}

uint32_t cluster_owner(const char *key, uint32_t count)
{
	struct ring *ring;
	ck_assert_int_eq(pool_ring_build(pool_of(count), &ring), ERR_NONE);
	uint32_t owner = ring_lookup(ring, slice_of(key), NULL);
	ring_free(&ring);
	return owner;
}

const char *cluster_value_at(uint32_t server, const char *key)
{
	return cache_server_value(cluster.servers[server], key);
}

/* --- a client ------------------------------------------------------------------------------ */

static bool answer_is_whole(void)
{
	const struct sock *s = cluster.client;
	ck_assert_msg(!s->closed, "the proxy has closed the connection");
	if (!s->out_n || s->out[s->out_n - 1] != '\n') return false;
	return strncmp(s->out, "VALUE ", 6) != 0 ||
	       (s->out_n > 5 && !memcmp(s->out + s->out_n - 5, "END\r\n", 5));
}

const char *cluster_ask(const char *format, ...)
{
	static char answer[4096];
	char request[4096];
	va_list args;
	va_start(args, format);
	int n = vsnprintf(request, sizeof(request), format, args);
	va_end(args);
	sock_send(cluster.client, request, (size_t)n);
	cluster_settle();
	cluster_await(answer_is_whole(), 10);
	snprintf(answer, sizeof(answer), "%.*s", (int)cluster.client->out_n, cluster.client->out);
	sock_take(cluster.client, cluster.client->out_n);
	return answer;
}

/* --- life ---------------------------------------------------------------------------------- */

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st, (void)type, (void)ftw;
	return remove(path);
}

void cluster_start(uint64_t seed)
{
	log_level_set(getenv("SIM_LOG") ? LOG_LEVEL_DEBUG : LOG_LEVEL_EMERG);
	memset(&cluster, 0, sizeof(cluster));
	fake_reset();
	fake_seed(seed);
	fake_on_write = on_socket_write;
	cluster.began_us = clock_now_us();
	if (dir[0]) {
		ck_assert_int_eq(mkdir(dir, 0700), 0);
	} else {
		snprintf(dir, sizeof(dir), "%s/twinring-sim-XXXXXX",
			 access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
		ck_assert_ptr_nonnull(mkdtemp(dir));
	}
	io_loop_init(&cluster.loop);
	cluster.tree = memory_tree_new(&cluster.loop, on_store_change, NULL);
	memory_tree_write(cluster.tree, "cluster",
			  "{\"format\":1,\"lineage\":\"simulated\",\"epoch_floor\":0}");
	for (uint16_t i = 0; i < CLUSTER_SERVERS; i++)
		cluster.servers[i] = cache_server_new(CLUSTER_PORT + i);
}

char *cluster_stop(void)
{
	proxy_stop();
	for (int i = 0; i < HOSTS_MAX; i++) host_stop(cluster.hosts[i]);
	for (int i = 0; i < CLUSTER_SERVERS; i++) cache_server_free(&cluster.servers[i]);
	for (int i = 0; i <= CLUSTER_SERVERS; i++) spec_free(&cluster.pools[i]);
	memory_tree_free(&cluster.tree);
	fake_threads_forget();
	fake_free();
	ck_assert_int_eq(nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS), 0);
	scratch_put(&cluster.trace, "", 1);
	return cluster.trace.p;
}

#include "proxy/redis/hello.h"

#include "common/proto/redis/resp_commands.h"
#include "proxy/redis/leaves.h"
#include "proxy/session/replies.h"
#include "proxy/session/worker_state.h"

struct resp3_survey {
	const struct snapshot_view *view;
	const struct server_pool *last; /* the pool that was surveyed last */
	enum resp3_verdict verdict;
};

/* Checks whether the pool's servers speak RESP3. Keys may also go to the failover pool, and during
 * a transition to the pool's next ring, so those servers are checked too. */
static void survey_pool(struct resp3_survey *s, const struct server_pool *pool)
{
	for (; pool; pool = pool->failover ? pool->failover->pool : NULL) {
		for (const struct server_pool *p = pool; p; p = p->next) {
			for (uint32_t i = 0; i < p->spec->server_count; i++) {
				const enum resp3_verdict v =
				    dest_resp3_verdict(s->view->dests[p->dest_base + i]);
				if (v > s->verdict) s->verdict = v;
			}
		}
	}
}

static void survey_leaf(const struct route *leaf, void *ctx)
{
	struct resp3_survey *s = ctx;
	if (leaf->pool != s->last) survey_pool(s, leaf->pool);
	s->last = leaf->pool;
}

/* Check all pools that the client's listener can reach: the listener's own pool, the pools in its
 * route tree, and the pools that SELECT leads to. */
static enum resp3_verdict survey(const struct client_conn *c, const struct command *cmd)
{
	const struct route *home = worker_entry(c->worker, c->home);
	struct resp3_survey s = { .view = c->worker->core.view, .verdict = RESP3_ABLE };
	if (cmd->argc < 2 || !slice_eq(cmd->argv[1], SLICE("3"))) return RESP3_ABLE;
	if (!home || home->pool->codec->protocol != PROTOCOL_REDIS) return RESP3_ABLE;
	survey_pool(&s, home->pool);
	if (home != home->pool->root) home->type->each(home, survey_leaf, &s);
	const struct pool_spec *spec = home->pool->spec;
	for (uint32_t i = 0; i < spec->database_count; i++) {
		const char *name = spec->databases[i].pool;
		const struct route *root = name ? view_pool_root(s.view, name) : NULL;
		if (root && root->pool->codec->protocol == PROTOCOL_REDIS)
			survey_pool(&s, root->pool);
	}
	return s.verdict;
}

struct version_survey {
	const struct snapshot_view *view;
	uint32_t oldest; /* the oldest version so far, or 0 if no server has reported one */
	bool is_awaited;
};

static void ask_version(const struct route *leaf, void *ctx)
{
	struct version_survey *s = ctx;
	if (leaf_is_up(leaf, s->view))
		s->is_awaited |= dest_version_is_awaited(s->view->dests[leaf->leaf]);
}

static void record_version(const struct route *leaf, void *ctx)
{
	struct version_survey *s = ctx;
	if (!leaf_is_up(leaf, s->view)) return;
	const uint32_t version = dest_redis_version(s->view->dests[leaf->leaf]);
	if (version != 0 && (s->oldest == 0 || version < s->oldest)) s->oldest = version;
}

/* Returns the route to the servers that the client's INFO would ask, or NULL if there are none. */
static const struct route *entry_of_info(const struct client_conn *c)
{
	const struct route *entry = worker_entry(c->worker, c->listener);
	if (!entry || entry->pool->codec->protocol != PROTOCOL_REDIS) return NULL;
	return leaves_entry(entry, &resp_command_at(RESP_INFO)->op);
}

uint32_t client_hello_version(const struct client_conn *c)
{
	const struct route *entry = entry_of_info(c);
	struct version_survey s = { .view = c->worker->core.view };
	if (!entry) return 0;
	uint32_t *last = &entry->pool->stats->redis_version;
	entry->type->each(entry, record_version, &s);
	if (s.oldest == 0) return __atomic_load_n(last, __ATOMIC_RELAXED);
	__atomic_store_n(last, s.oldest, __ATOMIC_RELAXED);
	return s.oldest;
}

static void on_answer(struct core *core)
{
	core->servers.on_resp3 = NULL;
	worker_look_at_paused(worker_of(core));
}

static void on_timer(int, short, void *core)
{
	on_answer(core);
}

void hello_init(struct worker *w)
{
	io_timer_init(&w->hello_timer, &w->core.loop, on_timer, &w->core);
}

bool client_hello_must_wait(struct client_conn *c, const struct command *cmd)
{
	const enum resp3_verdict verdict = survey(c, cmd);
	const struct route *entry = verdict == RESP3_LACKING ? NULL : entry_of_info(c);
	struct version_survey s = { .view = c->worker->core.view };
	if (entry) entry->type->each(entry, ask_version, &s);
	if (verdict != RESP3_ASKED && !s.is_awaited) return false;
	c->worker->core.servers.on_resp3 = on_answer;
	if (!io_timer_armed(&c->worker->hello_timer))
		io_timer_set(&c->worker->hello_timer, RESP3_AWAITED_US);
	return true;
}

bool client_refuses_hello(struct client_conn *c, const struct command *cmd)
{
	if (survey(c, cmd) != RESP3_LACKING) return false;
	/* The error begins like that of Redis 5, because clients look for these words. */
	client_say(c, cmd->info,
		   SLICE("-ERR unknown command 'HELLO': a server behind this proxy does not speak "
			 "RESP3\r\n"));
	return true;
}

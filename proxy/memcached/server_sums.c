#include "proxy/memcached/server_sums.h"

#include "common/proto/memcached/codec_mc.h"
#include "proxy/session/replies.h"

enum {
	/* How long `stats` waits for a slow server. The wait actually ends at the worker's first
	 * timer tick after that time. */
	WAIT_US = 500000,
	KEEP_US = 2000000,
	NAME_CHARS_MAX = 64,
	SUMS_MAX = 512, /* memcached 1.6 has about 130 figures */
};

/* How the values of several servers are combined: sum, maximum or minimum. HOW_OWN ignores the
 * servers' values, because the proxy reports its own. */
enum join_rule { HOW_SUM, HOW_MOST, HOW_LEAST, HOW_OWN };

static enum join_rule how_to_join(const char *name)
{
	static const struct {
		const char *name;
		enum join_rule how;
	} exceptions[] = {
		/* These describe the process that the client talks to. */
		{ "pid", HOW_OWN },
		{ "uptime", HOW_OWN },
		{ "time", HOW_OWN },
		{ "version", HOW_OWN },
		{ "pointer_size", HOW_OWN },
		{ "rusage_user", HOW_OWN },
		{ "rusage_system", HOW_OWN },
		{ "max_connections", HOW_OWN },
		{ "curr_connections", HOW_OWN },
		{ "total_connections", HOW_OWN },
		{ "bytes_read", HOW_OWN },
		{ "bytes_written", HOW_OWN },
		{ "threads", HOW_OWN },
		/* These are states, which cannot be summed. */
		{ "accepting_conns", HOW_LEAST },
		{ "hash_power_level", HOW_MOST },
		{ "hash_is_expanding", HOW_MOST },
		{ "slab_reassign_running", HOW_MOST },
		{ "lru_crawler_running", HOW_MOST },
	};
	/* The server may itself be a Twinring proxy. Ignore its figures that begin with
	 * "twinring_". */
	if (slice_begins(slice_of(name), SLICE("twinring_"))) return HOW_OWN;
	for (size_t i = 0; i < sizeof(exceptions) / sizeof(exceptions[0]); i++)
		if (strcmp(name, exceptions[i].name) == 0) return exceptions[i].how;
	return HOW_SUM;
}

static void add_figure(json_t *sums, const char *name, uint64_t value)
{
	const json_t *known = json_object_get(sums, name);
	const uint64_t before = known != NULL ? (uint64_t)json_integer_value(known) : value;
	if (known == NULL && json_object_size(sums) >= SUMS_MAX) return;
	switch (how_to_join(name)) {
	case HOW_SUM: value += known != NULL ? before : 0; break;
	case HOW_MOST: value = before > value ? before : value; break;
	case HOW_LEAST: value = before < value ? before : value; break;
	case HOW_OWN: return;
	}
	json_object_set_new(sums, name, json_integer((json_int_t)value));
}

/* Adds a line such as "STAT cas_hits 17". Skips values that are not integers. */
static void add_line(json_t *sums, struct slice line)
{
	const struct slice begin = SLICE("STAT ");
	char name[NAME_CHARS_MAX];
	uint64_t value = 0;
	if (!slice_begins(line, begin)) return;
	const char *first = line.p + begin.n, *end = line.p + line.n;
	const char *blank = memchr(first, ' ', (size_t)(end - first));
	if (blank == NULL || blank == first || blank - first >= NAME_CHARS_MAX ||
	    !slice_number((struct slice){ blank + 1, (size_t)(end - blank - 1) }, &value))
		return;
	snprintf(name, sizeof(name), "%.*s", (int)(blank - first), first);
	text_make_printable(name);
	add_figure(sums, name, value);
}

void server_sums_add_reply(json_t *sums, struct slice reply)
{
	for (const char *newline = NULL;
	     reply.n > 0 && (newline = memchr(reply.p, '\n', reply.n)) != NULL;) {
		const size_t n = (size_t)(newline + 1 - reply.p);
		add_line(sums, slice_trim_newline((struct slice){ reply.p, n }));
		reply = (struct slice){ reply.p + n, reply.n - n };
	}
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	/* `sums` is still valid: it belongs to a pool of the snapshot that the request holds. */
	struct server_sums *sums = f->owner;
	struct core *core = req->view->core;
	if (req->start_us == sums->asked_us) {
		if (!a->err && a->kind != REPLY_ERROR)
			server_sums_add_reply(sums->values, a->bytes);
		if (--sums->awaited == 0) worker_look_at_paused(worker_of(core));
	}
	request_drop(core, req);
}

static void ask_server(const struct route *leaf, void *ctx)
{
	struct core *core = ctx;
	struct server_sums *sums = &leaf->pool->stats->slots[core->index].sums;
	const bool is_fenced = leaf == leaf->pool->root;
	if (is_fenced || dest_state(core->view->dests[leaf->leaf]) != DEST_READY) return;
	const struct frame bottom = { .reply = on_answer, .owner = sums };
	struct request *req =
	    request_new_own(core, &mc_ops[MC_SERVER_STATS], bottom, SLICE("stats\r\n"));
	request_enter_view(req, leaf->pool, core->view);
	req->start_us = sums->asked_us;
	sums->awaited++;
	route_send(leaf, req);
}

struct pool_walk {
	struct core *core;
	bool must_wait;
	json_t *sums;
};

/* Calls `fn` for each pool to which the route `entry` leads. A proxy that runs as a Dynomite node
 * uses only the pool of its local server, as it does for INFO. */
static void each_pool(const struct route *entry,
		      void (*fn)(const struct server_pool *pool, void *ctx), struct pool_walk *walk)
{
	const struct snapshot *snapshot = walk->core->view->snapshot;
	const struct route *store = snapshot_pool_route(snapshot, snapshot->dialect.store_pool);
	if (store != NULL) entry = store;
	if (entry->type->each_pool != NULL) entry->type->each_pool(entry, fn, walk);
	else fn(entry->pool, walk);
}

static void ask_pool(const struct server_pool *pool, void *ctx)
{
	struct pool_walk *walk = ctx;
	struct server_sums *sums = &pool->stats->slots[walk->core->index].sums;
	const uint64_t now_us = core_now(walk->core);
	if (pool->root != NULL && (sums->asked_us == 0 || now_us >= sums->asked_us + KEEP_US)) {
		json_decref(sums->values);
		*sums = (struct server_sums){ .asked_us = now_us, .values = json_object() };
		pool->root->type->each(pool->root, ask_server, walk->core);
	}
	walk->must_wait |= sums->awaited > 0 && now_us < sums->asked_us + WAIT_US;
}

bool server_sums_must_wait(struct client_conn *c, const struct route *entry,
			   const struct command *cmd)
{
	struct core *core = &c->worker->core;
	if (cmd->info != &mc_ops[MC_STATS] || cmd->argc > 1 || !entry ||
	    core->view->snapshot->dialect.stats_names == WORDING_MCROUTER)
		return false;
	struct pool_walk walk = { .core = core };
	each_pool(entry, ask_pool, &walk);
	return walk.must_wait;
}

static void add_pool(const struct server_pool *pool, void *ctx)
{
	const struct pool_walk *walk = ctx;
	json_t *values = pool->stats->slots[walk->core->index].sums.values, *value = NULL;
	const char *name = NULL;
	json_object_foreach (values, name, value)
		add_figure(walk->sums, name, (uint64_t)json_integer_value(value));
}

json_t *server_sums_of(const struct client_conn *c, const struct route *entry)
{
	struct pool_walk walk = { .core = &c->worker->core, .sums = json_object() };
	each_pool(entry, add_pool, &walk);
	return walk.sums;
}

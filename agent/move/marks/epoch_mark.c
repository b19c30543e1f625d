#include "agent/move/marks/epoch_mark.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/move/marks/leftovers.h"
#include "agent/server/replica_wait.h"
#include "agent/server/redis_needs.h"
#include "common/client/foreign_client.h"
#include "common/client/server_conn.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"
#include "common/proto/redis/redis_replies.h"

enum {
	MARK_TIMEOUT_MS = 10000,
	MARK_ANSWER_MAX = 64 << 20, /* CLIENT LIST of some 100,000 clients */
	MARK_WHY_MAX = 500,
	KILL_ROUNDS = 50,
	SETTLE_MS = 40, /* without CLIENT KILL: for requests that are on their way */
	SETTLE_ROUNDS = 4,
	LOST_RETRY_MS = 5,	  /* reach a lost server before proxies that still know it do */
	REPLICA_TIMEOUT_MS = 300, /* HOLD waits so long for a replica that does not answer */
};

enum node_state { NODE_BEGUN, NODE_MARKED, NODE_DONE, NODE_FAILED };

struct mark_node {
	struct epoch_mark *e;
	const char *name; /* text of the task's own copy */
	bool left;	  /* it is not in the ring in force any more     */
	const struct pool_spec *pool;
	const struct server_spec *spec;
	struct endpoint endpoint;	 /* of `conn`; a copy */
	bool is_replica;		 /* only its connections are closed, and it may fail */
	bool notes_run;			 /* it is a target of a store */
	char history[LABEL_PROCESS_MAX]; /* stands for the run id, unless it is empty */
	struct replica_wait replica_wait;
	bool wait_is_due; /* replica_wait has failed, and is to be repeated */
	struct server_conn *conn;
	struct server_label label;
	enum node_state state;
	uint64_t moved_us; /* when it last made progress */
	char last_why[MARK_WHY_MAX];
	enum failure_code last_code;
	int64_t own_id;
	uint32_t round;	    /* of closing connections                             */
	int64_t highest_id; /* of the clients in the second list; later ones stay */
	uint32_t killing;
	bool kill_refused;
	uint64_t settled_us; /* without CLIENT KILL: wait until then */
	bool is_deleting;    /* its leftovers */
	struct leftovers leftovers;
};

struct epoch_mark {
	struct io_loop *loop;
	enum epoch_task task;
	struct topology *pools; /* copies of from and to */
	char *mark;
	bool back, mark_is_in_use;
	bool was_cleaned; /* as in the plan, until a mark is found */
	bool labelled;
	struct label_order order;
	char **spared;
	uint32_t spared_count;
	struct mark_node *nodes;
	uint32_t node_count;
	uint32_t timeout_ms;
	struct io_timer timer;
	bool over, ok;
	struct failure failure;
	const struct mark_node *failed; /* `failure` is of this one */
	void (*on_conflict)(void *ctx, const char *server, const char *why);
	epoch_mark_fn done;
	void *ctx;
};

/* --- the end ------------------------------------------------------------------------------- */

static void mark_over(struct epoch_mark *e, bool ok)
{
	if (e->over) return;
	e->over = true;
	e->ok = ok;
	io_timer_set(&e->timer, 0);
}

/* Nothing waits for this task: when one server refuses it, the others are finished all the same. */
static bool mark_is_patient(const struct epoch_mark *e)
{
	return e->task == EPOCH_LABEL || e->task == EPOCH_CLEAN;
}

static uint32_t nodes_in(const struct epoch_mark *e, enum node_state state)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < e->node_count; i++) count += e->nodes[i].state == state;
	return count;
}

/* One server is finished: are all? With EPOCH_CLEAN those whose mark is deleted wait for the others
 * before hashes are deleted; when one has failed, no hashes are deleted. */
static void mark_go_on(struct epoch_mark *e)
{
	uint32_t failed = nodes_in(e, NODE_FAILED), marked = nodes_in(e, NODE_MARKED);
	if (nodes_in(e, NODE_BEGUN) > 0) return;
	const bool deletes_nothing = e->task == EPOCH_CLEAN && (failed > 0 || e->was_cleaned);
	if (marked == 0 || deletes_nothing) mark_over(e, failed == 0);
	if (e->task != EPOCH_CLEAN || e->over) return;
	for (uint32_t i = 0; i < e->node_count; i++) {
		struct mark_node *n = &e->nodes[i];
		if (n->state != NODE_MARKED || n->is_deleting) continue;
		n->is_deleting = true;
		n->moved_us = clock_now_us();
		/* If the connection is down, node_on_up() starts this server again. */
		if (server_conn_up(n->conn))
			leftovers_delete(&n->leftovers, strtoull(e->mark, NULL, 10));
	}
}

static void node_fail(struct mark_node *n, enum failure_code code, const char *why)
{
	struct epoch_mark *e = n->e;
	if (e->over) return;
	/* A server that has left the ring may be gone for good, or belong to another pool by now.
	 */
	const bool may_fail = n->left || n->is_replica;
	n->state = may_fail ? NODE_DONE : NODE_FAILED;
	if (may_fail || e->failed) { /* the first counts */
		mark_go_on(e);
		return;
	}
	e->failed = n;
	e->failure = failure_of(code, n->name, "%s", why);
	if (mark_is_patient(e)) mark_go_on(e);
	else mark_over(e, false);
}

/* The answer is not what it should be. */
static void node_refused(struct mark_node *n, const char *doing, struct slice answer)
{
	char why[MARK_WHY_MAX];
	answer = slice_trim_newline(answer);
	snprintf(why, sizeof(why), "%s: %.*s", doing, (int)(answer.n < 120 ? answer.n : 120),
		 answer.p);
	node_fail(n, failure_code_of_reply(answer), why);
}

/* --- asking -------------------------------------------------------------------------------- */

#define NODE_ASK(n, fn, ...) server_conn_command((n)->conn, fn, n, __VA_ARGS__)

/* False: there is no answer, or the task is over. */
static bool node_goes_on(struct mark_node *n, const struct server_answer *a)
{
	if (a->why || n->e->over) return false; /* with a new connection it begins anew */
	n->moved_us = clock_now_us();
	return true;
}

static void replicas_add(const struct mark_node *primary);

static void node_on_copied(void *ctx, const char *why)
{
	struct mark_node *n = ctx;
	if (n->e->over || n->state == NODE_DONE || n->state == NODE_FAILED) return;
	if (!why) {
		replicas_add(n);
		n->state = NODE_DONE;
		mark_go_on(n->e);
		return;
	}
	/* Try again until the node's time is up. A new connection begins anew. */
	snprintf(n->last_why, sizeof(n->last_why), "%s", why);
	n->last_code = n->replica_wait.code;
	n->wait_is_due = server_conn_up(n->conn);
}

static void node_await_copy(struct mark_node *n)
{
	n->wait_is_due = false;
	replica_wait_start(&n->replica_wait, n->conn, replica_rule_of(n->pool, n->spec),
			   node_on_copied, n);
}

/* The wait comes last, so it also covers the last writes of the connections that were closed. */
static void node_done(struct mark_node *n)
{
	if (!n->is_replica && replica_rule_of(n->pool, n->spec) != REPLICA_RULE_NEVER) {
		node_await_copy(n);
		return;
	}
	n->state = NODE_DONE;
	mark_go_on(n->e);
}

/* --- where connections cannot be closed ---------------------------------------------------- */

/* Our connection is newer than those of dead proxies, so the server has accepted them. Between two
 * of our PINGs it reads from every connection that has data. */
static void settle_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	if (!node_goes_on(n, a)) return;
	if (++n->round >= SETTLE_ROUNDS && clock_now_us() >= n->settled_us) node_done(n);
	else NODE_ASK(n, settle_on_answer, "PING");
}

static void settle_begin(struct mark_node *n)
{
	const uint64_t ms = SETTLE_MS + (n->e->labelled ? LABEL_REREAD_MS : 0);
	n->round = 0;
	n->settled_us = clock_now_us() + ms * 1000;
	NODE_ASK(n, settle_on_answer, "PING");
}

static void kill_all_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	if (!node_goes_on(n, a)) return;
	if (resp_is_error(a->bytes) && !redis_refuses_command(a->bytes))
		node_refused(n, "CLIENT KILL", a->bytes);
	else settle_begin(n);
}

/* The server does not tell its connections apart for us. If it allows CLIENT KILL, proxies rely on
 * that to learn of a label, so a store has to close the connections of live proxies, too. */
static void kill_unlisted(struct mark_node *n, const char *doing, struct slice answer)
{
	if (!redis_refuses_command(answer)) node_refused(n, doing, answer);
	else if (n->e->labelled)
		NODE_ASK(n, kill_all_on_answer, "CLIENT", "KILL", "TYPE", "normal");
	else settle_begin(n);
}

/* --- closing connections ------------------------------------------------------------------- */

static void kill_round(struct mark_node *n);

static bool is_spared(const struct epoch_mark *e, struct slice name)
{
	if (name.n == 0) return false;
	if (slice_begins(name, SLICE(COORDINATOR_CLIENT_PREFIX))) return true;
	for (uint32_t i = 0; i < e->spared_count; i++)
		if (slice_eq(name, slice_of(e->spared[i]))) return true;
	return false;
}

static void kill_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	n->killing--;
	if (!node_goes_on(n, a)) return;
	/* :0 or another error: that client has gone by itself */
	n->kill_refused |= redis_refuses_command(a->bytes);
	if (n->killing > 0) return;
	if (n->kill_refused) settle_begin(n);
	else kill_round(n);
}

/* Close the connection in this line of CLIENT LIST, unless it may stay. True: it is being closed.
 */
static bool kill_client(struct mark_node *n, const struct listed_client *client)
{
	char id[24];
	if (client->id > INT64_MAX) return false;
	const int64_t number = (int64_t)client->id;
	if (number == n->own_id || is_spared(n->e, client_list_field(client->line, "name")))
		return false;
	/* Two rounds for all clients: a connection that the first did not list may have waited to
	 * be accepted, with a command in it. After that, foreign clients may reconnect as they
	 * like. */
	if (n->round <= 2 && number > n->highest_id) n->highest_id = number;
	if (number > n->highest_id) return false;
	snprintf(id, sizeof(id), "%lld", (long long)number);
	NODE_ASK(n, kill_on_answer, "CLIENT", "KILL", "ID", id);
	n->killing++;
	return true;
}

static void list_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	if (!node_goes_on(n, a)) return;
	struct slice list = resp_text(a->bytes);
	if (!list.p) {
		kill_unlisted(n, "CLIENT LIST", a->bytes);
		return;
	}
	uint32_t left = 0;
	for (struct listed_client client; client_list_next(&list, &client);)
		left += kill_client(n, &client);
	if (left > 0) return;
	if (n->round < 2) kill_round(n);
	else node_done(n);
}

static void kill_round(struct mark_node *n)
{
	if (n->round++ == KILL_ROUNDS) node_fail(n, FAILURE_OTHER, "connections do not close");
	else NODE_ASK(n, list_on_answer, "CLIENT", "LIST", "TYPE", "normal");
}

static void id_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	if (!node_goes_on(n, a)) return;
	if (resp_integer(a->bytes, &n->own_id)) kill_round(n);
	else kill_unlisted(n, "CLIENT ID", a->bytes);
}

static void kill_begin(struct mark_node *n)
{
	n->round = 0;
	n->highest_id = 0;
	n->kill_refused = false;
	NODE_ASK(n, id_on_answer, "CLIENT", "ID");
}

/* --- writing ------------------------------------------------------------------------------- */

static void set_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	if (!node_goes_on(n, a)) return;
	if (!slice_eq(a->bytes, SLICE("+OK\r\n"))) {
		node_refused(n, REDIS_EPOCH_KEY, a->bytes);
		return;
	}
	n->state = NODE_MARKED;
	if (n->e->task == EPOCH_WRITE) {
		node_done(n);
		return;
	}
	kill_begin(n);
}

static void mark_write(struct mark_node *n)
{
	NODE_ASK(n, set_on_answer, "EVAL", lua_mark_write, "2", REDIS_EPOCH_KEY, REDIS_LABEL_KEY,
		 n->e->mark, n->e->labelled ? "1" : "0");
}

static void mark_write_with_run(struct mark_node *n, struct slice run)
{
	const struct epoch_mark *e = n->e;
	struct scratch name = { 0 };
	redis_import_put_run_name(&name,
				  &(struct redis_import){ .mark = e->mark, .back = e->back });
	server_conn_ask_words(n->conn, set_on_answer, n,
			      RESP_WORDS(SLICE("EVAL"), slice_of(lua_mark_write), SLICE("3"),
					 SLICE(REDIS_EPOCH_KEY), SLICE(REDIS_LABEL_KEY),
					 scratch_slice(&name), slice_of(e->mark), SLICE("1"), run,
					 slice_of(e->mark_is_in_use ? "1" : "0")));
	scratch_fini(&name);
}

static void token_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	if (!node_goes_on(n, a)) return;
	if (resp_is_error(a->bytes)) node_refused(n, "SCRIPT LOAD", a->bytes);
	else mark_write_with_run(n, resp_text(a->bytes));
}

static void info_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	if (!node_goes_on(n, a)) return;
	const struct slice id = redis_info_field(resp_text(a->bytes), SLICE("run_id"));
	if (id.n > 0) mark_write_with_run(n, n->history[0] ? slice_of(n->history) : id);
	else if (resp_is_error(a->bytes) && !redis_refuses_command(a->bytes))
		node_refused(n, "INFO", a->bytes);
	else redis_load_token(n->conn, token_on_answer, n);
}

/* --- cleaning ------------------------------------------------------------------------------ */

static const char *mark_pool(const struct epoch_mark *e)
{
	return e->labelled ? e->order.label.pool : e->pools->pools[0].name;
}

static void node_on_leftovers(void *ctx, enum leftovers_step step, struct slice answer)
{
	struct mark_node *n = ctx;
	if (n->e->over || n->state != NODE_MARKED) return;
	n->moved_us = clock_now_us();
	if (step == LEFTOVERS_REFUSED) node_refused(n, "EVAL", answer);
	else if (step == LEFTOVERS_GONE) node_done(n);
}

static void clean_on_answer(void *ctx, const struct server_answer *a)
{
	struct mark_node *n = ctx;
	int64_t did;
	if (!node_goes_on(n, a)) return;
	if (!resp_integer(a->bytes, &did)) {
		node_refused(n, "EVAL", a->bytes);
		return;
	}
	n->e->was_cleaned &= did == 0;
	n->state = NODE_MARKED;
	mark_go_on(n->e);
}

/* --- nodes --------------------------------------------------------------------------------- */

static void node_begin(struct mark_node *n)
{
	switch (n->e->task) {
	case EPOCH_LABEL: node_done(n); break;
	case EPOCH_LABEL_AND_KILL: kill_begin(n); break;
	case EPOCH_CLEAN:
		NODE_ASK(n, clean_on_answer, "EVAL", lua_mark_clean, "2", REDIS_EPOCH_KEY,
			 REDIS_LABEL_KEY, n->e->mark, mark_pool(n->e));
		break;
	case EPOCH_WRITE:
	case EPOCH_WRITE_AND_KILL:
		if (n->notes_run) NODE_ASK(n, info_on_answer, "INFO", "server");
		else mark_write(n);
		break;
	}
}

static void node_on_label(void *ctx, const char *why, bool conflict)
{
	struct mark_node *n = ctx;
	struct epoch_mark *e = n->e;
	if (e->over) return;
	n->moved_us = clock_now_us();
	if (conflict && !n->left && e->on_conflict) e->on_conflict(e->ctx, n->name, why);
	if (why) node_fail(n, n->label.code, why);
	else node_begin(n);
}

static void node_on_up(void *ctx)
{
	struct mark_node *n = ctx;
	struct epoch_mark *e = n->e;
	if (e->over || n->state == NODE_DONE || n->state == NODE_FAILED) return;
	n->state = NODE_BEGUN;
	n->killing = 0;
	n->is_deleting = false;
	if (n->is_replica) {
		kill_begin(n);
		return;
	}
	if (!e->labelled || e->task == EPOCH_WRITE) {
		node_begin(n);
		return;
	}
	n->label = (struct server_label){ .conn = n->conn,
					  .order = &e->order,
					  .server = n->left ? "" : n->name,
					  .done = node_on_label,
					  .ctx = n };
	server_label_write(&n->label);
}

static void node_on_down(void *ctx, const char *why)
{
	struct mark_node *n = ctx;
	snprintf(n->last_why, sizeof(n->last_why), "%s", why);
	n->last_code = FAILURE_OTHER;
	n->wait_is_due = false;
	leftovers_stop(&n->leftovers);
	if (n->is_replica && n->state != NODE_DONE) node_fail(n, FAILURE_OTHER, why);
}

/* `peer` says where to connect; the rest is set here. */
static struct mark_node *node_connect(struct epoch_mark *e, const struct pool_spec *pool,
				      const struct server_spec *s, struct server_peer peer)
{
	static const struct server_conn_events events = { node_on_up, node_on_down };
	struct mark_node *n = &e->nodes[e->node_count++];
	peer.protocol = PROTOCOL_REDIS;
	peer.login = server_login_of(pool, s);
	peer.client_name = foreign_client_own_name(s);
	peer.answer_max = MARK_ANSWER_MAX;
	n->e = e;
	n->name = s->ring_name;
	n->pool = pool;
	n->spec = s;
	n->endpoint = endpoint_copy(&peer.endpoint);
	n->moved_us = clock_now_us();
	n->conn = server_conn_new(e->loop, &peer, &events, n);
	leftovers_init(&n->leftovers, e->loop, n->conn, node_on_leftovers, n);
	return n;
}

static void node_add(struct epoch_mark *e, const struct epoch_mark_plan *plan,
		     const struct pool_spec *pool, const struct server_spec *s, bool is_target)
{
	const struct primary_place *primary = primary_watch_find(plan->primaries, s);
	struct server_peer peer = { .timeout_ms = e->timeout_ms };
	if (e->task == EPOCH_LABEL_AND_KILL) peer.retry_ms = LOST_RETRY_MS;
	primary_watch_aim(plan->primaries, pool, s, &peer);
	struct mark_node *n = node_connect(e, pool, s, peer);
	n->notes_run = is_target && e->labelled && e->task == EPOCH_WRITE_AND_KILL;
	if (primary && replica_rule_of(pool, s) == REPLICA_RULE_BY_KEY)
		memcpy(n->history, primary->history, sizeof(n->history));
}

/* A proxy that does not follow would go on reading moved keys at a replica. When it connects again,
 * it reads the new label. */
static void replicas_add(const struct mark_node *primary)
{
	struct epoch_mark *e = primary->e;
	const enum read_from reads = primary->pool->reads;
	if (e->task != EPOCH_WRITE_AND_KILL && e->task != EPOCH_LABEL_AND_KILL) return;
	if (reads != READS_NEAR && reads != READS_REPLICAS) return;
	for (uint32_t i = 0; i < server_instance_count(primary->spec); i++) {
		const struct server_peer peer = { .endpoint =
						      server_instance_at(primary->spec, i).endpoint,
						  .timeout_ms = REPLICA_TIMEOUT_MS };
		if (!endpoint_equal(&peer.endpoint, &primary->endpoint))
			node_connect(e, primary->pool, primary->spec, peer)->is_replica = true;
	}
}

static uint32_t count_copies(const struct pool_spec *pool)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < pool->server_count; i++)
		count += server_instance_count(&pool->servers[i]);
	return count;
}

static bool is_lost(const struct epoch_mark_plan *plan, const struct server_spec *s)
{
	char room[LOST_ENTRY_MAX];
	for (uint32_t i = 0; i < plan->lost_count; i++)
		if (strcmp(plan->lost[i], lost_entry(plan->from, s, room)) == 0) return true;
	return false;
}

/* No key comes from an ejected server of a cache, or goes to it. It may well be dead. */
static bool is_out_of_cache(const struct epoch_mark_plan *plan, const struct server_spec *s)
{
	return !plan->label && s->ejected;
}

/* A mark is a key, and so belongs to one database of a server. */
static bool pool_has(const struct epoch_mark_plan *plan, const struct pool_spec *pool,
		     const struct server_spec *s, uint32_t db)
{
	for (uint32_t i = 0; i < pool->server_count && pool->redis_db == db; i++)
		if (servers_share_data(pool, &pool->servers[i], s) &&
		    !is_out_of_cache(plan, &pool->servers[i]))
			return true;
	return false;
}

static void nodes_add(struct epoch_mark *e, const struct epoch_mark_plan *plan)
{
	const struct pool_spec *from = &e->pools->pools[0], *to = &e->pools->pools[1];
	/* Sentinel may name a primary that is none of the listed copies. */
	const size_t most = 2 * ((size_t)count_copies(from) + count_copies(to));
	e->nodes = xcalloc(most + 1, sizeof(*e->nodes));
	for (uint32_t i = 0; i < from->server_count; i++) {
		const struct server_spec *s = &from->servers[i];
		if (is_lost(plan, s) || is_out_of_cache(plan, s)) continue;
		node_add(e, plan, from, s, plan->back || pool_has(plan, to, s, from->redis_db));
	}
	for (uint32_t i = 0; i < to->server_count; i++) {
		const struct server_spec *s = &to->servers[i];
		bool known = pool_has(plan, from, s, to->redis_db);
		if (known || is_lost(plan, s) || is_out_of_cache(plan, s)) continue;
		node_add(e, plan, to, s, !plan->back);
		e->nodes[e->node_count - 1].left = mark_is_patient(e);
	}
}

/* --- life ---------------------------------------------------------------------------------- */

static void mark_free(struct epoch_mark *e)
{
	io_timer_stop(&e->timer);
	for (uint32_t i = 0; i < e->node_count; i++) {
		leftovers_stop(&e->nodes[i].leftovers);
		server_conn_free(&e->nodes[i].conn);
		endpoint_fini(&e->nodes[i].endpoint);
	}
	for (uint32_t i = 0; i < e->spared_count; i++) free(e->spared[i]);
	free(e->spared);
	free(e->nodes);
	free(e->mark);
	json_decref((json_t *)(uintptr_t)e->order.former);
	json_decref((json_t *)(uintptr_t)e->order.pools);
	topology_free(&e->pools);
	free(e);
}

static void mark_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct epoch_mark *e = owner;
	uint64_t now = clock_now_us();
	if (e->over) {
		e->done(e->ctx, e->ok ? NULL : &e->failure);
		mark_free(e);
		return;
	}
	for (uint32_t i = 0; i < e->node_count && !e->over; i++) {
		struct mark_node *n = &e->nodes[i];
		if (n->state == NODE_DONE || n->state == NODE_FAILED) continue;
		if (now - n->moved_us < e->timeout_ms * 1000ull) {
			if (n->wait_is_due) node_await_copy(n);
			continue;
		}
		/* This one only waits for the others. */
		if (e->task == EPOCH_CLEAN && n->state == NODE_MARKED && !n->is_deleting) continue;
		if (n->last_why[0]) node_fail(n, n->last_code, n->last_why);
		else node_fail(n, FAILURE_OTHER, "no answer in time");
	}
	io_timer_set(&e->timer, e->over ? 0 : e->timeout_ms * 100ull);
}

static char *copy_text(const char *s)
{
	char *copy = xstrdup(s);
	return copy;
}

struct epoch_mark *epoch_mark_start(struct io_loop *l, const struct epoch_mark_plan *plan,
				    epoch_mark_fn done, void *ctx)
{
	struct epoch_mark *e = xcalloc(1, sizeof(*e));
	e->loop = l;
	e->task = plan->task;
	e->mark = copy_text(plan->mark);
	e->back = plan->back;
	e->mark_is_in_use = plan->mark_is_in_use;
	e->was_cleaned = plan->was_cleaned;
	e->labelled = plan->label != NULL;
	if (e->labelled) {
		e->order = *plan->label;
		json_incref((json_t *)(uintptr_t)e->order.former);
		json_incref((json_t *)(uintptr_t)e->order.pools);
	}
	e->spared = xcalloc(plan->spared_count + 1, sizeof(*e->spared));
	while (e->spared_count < plan->spared_count) {
		e->spared[e->spared_count] = copy_text(plan->spared[e->spared_count]);
		e->spared_count++;
	}
	e->timeout_ms = plan->timeout_ms ? plan->timeout_ms : MARK_TIMEOUT_MS;
	e->on_conflict = plan->on_conflict;
	e->done = done;
	e->ctx = ctx;
	e->pools = topology_copy_rings(plan->from, plan->to);
	io_timer_init(&e->timer, l, mark_on_timer, e);
	nodes_add(e, plan);
	io_timer_set(&e->timer, e->timeout_ms * 100ull);
	if (e->node_count == 0) mark_over(e, true);
	return e;
}

void epoch_mark_pending(const struct epoch_mark *e, char *out, size_t size)
{
	snprintf(out, size, "%s", e->failure.text);
	for (const struct mark_node *n = e->nodes; n < e->nodes + e->node_count && !out[0]; n++)
		if (n->state != NODE_DONE)
			snprintf(out, size, "%s: %s", n->name,
				 n->last_why[0] ? n->last_why : "no answer in time");
}

const char *epoch_mark_silent(const struct epoch_mark *e)
{
	if (e->failed) return server_conn_answers(e->failed->conn) ? NULL : e->failed->name;
	for (const struct mark_node *n = e->nodes; n < e->nodes + e->node_count; n++)
		if (n->state != NODE_DONE && !n->is_replica && !server_conn_answers(n->conn))
			return n->name;
	return NULL;
}

void epoch_mark_cancel(struct epoch_mark **e)
{
	if (!*e) return;
	mark_free(*e);
	*e = NULL;
}

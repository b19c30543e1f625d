#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/move/mover_impl.h"
#include "agent/server/redis_needs.h"
#include "agent/server/server_label.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/model/pool/ring_body.h"

/* --- servers ------------------------------------------------------------------------------- */

static void fail_by_two_names(struct mover *m, const char *name, const char *other)
{
	mover_fail(m, NULL, "%s: it is the same server as %s", name, other);
}

/* The data of a server is at an address and in a database; its name may differ between the rings.
 */
static bool same_place(const struct mover_node *n, const struct server_spec *s, uint32_t db)
{
	assert(n->endpoint.host && s->endpoint.host);
	return n->login.db == db && endpoint_equal(&n->endpoint, &s->endpoint);
}

static struct mover_node *node_of(struct mover *m, const struct pool_spec *pool,
				  const struct server_spec *s)
{
	for (uint32_t i = 0; i < m->node_count; i++)
		if (same_place(&m->nodes[i], s, pool->redis_db)) return &m->nodes[i];
	struct mover_node *n = &m->nodes[m->node_count++];
	*n = (struct mover_node){ .m = m,
				  .name = s->ring_name,
				  .endpoint = s->endpoint,
				  .login = server_login_of(pool) };
	LIST_INIT(&n->busy);
	return n;
}

static bool is_lost(const struct mover_plan *plan, const char *server)
{
	for (uint32_t i = 0; i < plan->lost_count; i++)
		if (!strcmp(plan->lost[i], server)) return true;
	return false;
}

static bool add_pool(struct mover *m, int which, const struct mover_plan *plan)
{
	const struct pool_spec *pool = &m->pools->pools[which];
	m->node_of[which] = calloc(pool->server_count + 1, sizeof(*m->node_of[which]));
	if (!m->node_of[which]) return false;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		struct mover_node *n = node_of(m, pool, s);
		if (n->names[which]) fail_by_two_names(m, n->names[which], s->ring_name);
		n->names[which] = s->ring_name;
		if (which == (m->back ? 0 : 1))
			n->discard_leftovers = names_apply_to(plan->discard, s->ring_name);
		m->node_of[which][i] = (uint32_t)(n - m->nodes);
		n->in[which] |= !(s->ejected && pool->failover == FAILOVER_RING);
		/* Only a source may be lost: no key can be moved to a target that is. */
		if (which == (m->back ? 1 : 0)) n->lost |= is_lost(plan, s->ring_name);
		else if (json_object_get(plan->abandoned, s->ring_name))
			n->lost = n->abandoned = true;
	}
	m->hash_random[which] = pool->distribution == RING_RANDOM;
	return pool_ring_build(pool, &m->rings[which]) == ERR_NONE;
}

bool mover_nodes_build(struct mover *m, const struct mover_plan *plan)
{
	m->pools = topology_copy_rings(plan->from, plan->to);
	uint32_t most = m->pools->pools[0].server_count + m->pools->pools[1].server_count;
	m->nodes = calloc(most + 1, sizeof(*m->nodes));
	return m->nodes && add_pool(m, 0, plan) && add_pool(m, 1, plan);
}

void mover_nodes_free(struct mover *m)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		server_conn_free(&n->conn);
		server_conn_free(&n->sink);
		server_conn_free(&n->list);
		server_conn_free(&n->binary);
		server_conn_free(&n->ping);
		struct mover_key *k;
		while ((k = LIST_FIRST(&n->busy))) {
			LIST_REMOVE(k, link);
			free(k);
		}
		spool_fini(&n->spool);
		scratch_fini(&n->functions);
		free(n->kept_marks);
		free(n->leftover);
	}
	m->node_count = 0;
	free(m->nodes);
	m->nodes = NULL;
	for (int i = 0; i < 2; i++) {
		free(m->node_of[i]);
		m->node_of[i] = NULL;
		ring_free(&m->rings[i]);
	}
	topology_free(&m->pools);
}

/* --- keys ---------------------------------------------------------------------------------- */

static struct mover_node *owner(const struct mover *m, int which, struct slice key)
{
	if (m->hash_random[which]) return NULL;
	uint32_t server = ring_lookup(m->rings[which], key, NULL);
	return server == RING_NONE ? NULL : &m->nodes[m->node_of[which][server]];
}

bool mover_key_moves(const struct mover *m, struct slice key, struct mover_node **src_out,
		     struct mover_node **dst_out)
{
	*src_out = owner(m, m->back, key);
	*dst_out = owner(m, !m->back, key);
	return *src_out && *dst_out && *src_out != *dst_out && !(*dst_out)->abandoned;
}

/* A sample tells; key_begin() sees to the rest. */
bool mover_node_gets_keys(const struct mover_node *n)
{
	struct mover_node *src, *dst;
	for (uint32_t i = 0; n->m->kind == MOVER_MOVE && i < RING_SAMPLES; i++) {
		const struct slice key = { (const char *)&i, sizeof(i) };
		if (mover_key_moves(n->m, key, &src, &dst) && dst == n && !src->lost) return true;
	}
	return false;
}

/* --- connections --------------------------------------------------------------------------- */

bool mover_node_is_listed(const struct mover_node *n)
{
	const struct mover *m = n->m;
	bool target = m->kind == MOVER_SCRUB_TARGETS;
	int role = target ? !m->back : m->back; /* 0: it has to be in `from`, 1: in `to` */
	return n->in[role] && !n->lost;
}

static void node_on_up(void *ctx)
{
	struct mover_node *n = ctx;
	if (n->m->ops->identify) n->m->ops->identify(n);
	else mover_node_check(n);
}

static void node_on_down(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	n->identity[0] = '\0'; /* it may have been restarted */
	n->was_down = true;
	if (n->m->stage == STAGE_DROP) n->save = DROP_ANY;
	else if (n->save != SAVE_DONE) n->save = SAVE_RUN;
	if (n->lost && !n->m->storage) return; /* it is not expected to answer */
	mover_error(n, "%s", why);
	if (n->scan == SCAN_ASKED || n->scan == SCAN_LISTED) mover_node_restart(n);
}

static void sink_on_down(void *ctx, const char *why)
{
	const struct mover_node *n = ctx;
	if (!n->lost) mover_error(ctx, "%s", why);
}

static void list_on_down(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	mover_error(n, "listing its keys: %s", why);
	if (n->scan == SCAN_ASKED) mover_node_restart(n);
}

static void ping_on_down(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	(void)why; /* the other connections report it */
	n->pinged_us = 0;
}

void mover_node_connect(struct mover_node *n)
{
	static const struct server_conn_events node = { node_on_up, node_on_down },
					       sink = { NULL, sink_on_down },
					       list = { NULL, list_on_down },
					       ping = { NULL, ping_on_down };
	struct mover *m = n->m;
	struct server_peer peer = { .endpoint = n->endpoint,
				    .protocol = m->protocol,
				    .login = n->login,
				    .timeout_ms = MOVER_TIMEOUT_MS,
				    .answer_max = MOVER_ANSWER_MAX };
	n->conn = server_conn_new(m->loop, &peer, &node, n);
	if (m->kind == MOVER_MOVE) n->sink = server_conn_new(m->loop, &peer, &sink, n);
	bool listed = mover_node_is_listed(n);
	if (listed && m->protocol == PROTOCOL_MEMCACHED)
		n->list = server_conn_new(m->loop, &peer, &list, n);
	if (listed || m->kind == MOVER_MOVE) n->ping = server_conn_new(m->loop, &peer, &ping, n);
	rate_init(&n->rate, clock_now_us());
}

/* --- one server, two nodes ----------------------------------------------------------------- */

static bool same_server(const struct mover_node *a, const struct mover_node *b)
{
	if (a->login.db != b->login.db) return false;
	if (a->identity[0] && !strcmp(a->identity, b->identity)) return true;
	const struct net_addr *x = server_conn_addr(a->conn), *y = server_conn_addr(b->conn);
	return x && y && net_addr_equal(x, y);
}

void mover_node_check(struct mover_node *n)
{
	struct mover *m = n->m;
	for (uint32_t i = 0; m->ready && i < m->node_count; i++) {
		struct mover_node *other = &m->nodes[i];
		if (other == n || !other->conn || !same_server(n, other)) continue;
		fail_by_two_names(m, n->name, other->name);
		return;
	}
}

/* `gone` is the same server as `n`, by another host name. With memcached the job fails: proxies do
 * not know that it is one server, and would delete the only copy of a key as the old one. Redis
 * refuses that (common/proto/redis/redis_import.h). */
static void nodes_join(struct mover *m, struct mover_node *n, struct mover_node *gone)
{
	if (m->protocol != PROTOCOL_REDIS || (n->names[0] && gone->names[0]) ||
	    (n->names[1] && gone->names[1])) {
		fail_by_two_names(m, n->name, gone->name);
		return;
	}
	for (int which = 0; which < 2; which++) {
		for (uint32_t i = 0; i < m->pools->pools[which].server_count; i++)
			if (m->node_of[which][i] == (uint32_t)(gone - m->nodes))
				m->node_of[which][i] = (uint32_t)(n - m->nodes);
		if (gone->names[which]) n->names[which] = gone->names[which];
		n->in[which] |= gone->in[which];
	}
	server_conn_free(&gone->conn);
	server_conn_free(&gone->sink);
	server_conn_free(&gone->ping);
	gone->scan = SCAN_OFF;
}

bool mover_nodes_ready(struct mover *m)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (!n->conn || n->lost) continue;
		/* A server that is down must not keep the others from being swept. */
		if (m->kind == MOVER_SCRUB_SOURCES && n->was_down) continue;
		if (m->ops->identify ? !n->identity[0] : !server_conn_addr(n->conn)) return false;
	}
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		for (uint32_t k = i + 1; k < m->node_count && !m->over; k++) {
			struct mover_node *a = &m->nodes[i], *b = &m->nodes[k];
			if (!a->conn || !b->conn || !same_server(a, b)) continue;
			/* Keep the node that is listed: it has all connections that this needs. */
			if (a->scan == SCAN_OFF && b->scan != SCAN_OFF) nodes_join(m, b, a);
			else nodes_join(m, a, b);
		}
	}
	return !m->over;
}

/* --- PINGs -------------------------------------------------------------------------------- */

/* A server that has halted gets no new requests anyway. If that time counted, the job would go on
 * too slowly for minutes after the server is back. */
static void node_sample(struct mover_node *n, uint64_t took_us)
{
	if (took_us < MOVER_HALTED_US)
		rate_sample(&n->rate, took_us, n->m->limits.latency_max_ms * 1000ull);
}

static void ping_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (!a->why && n->pinged_us) node_sample(n, clock_now_us() - n->pinged_us);
	n->pinged_us = 0;
}

void mover_node_ping(struct mover_node *n, uint64_t now_us)
{
	if (!n->ping || !server_conn_up(n->ping) || now_us < n->ping_at_us) return;
	n->ping_at_us = now_us + MOVER_PING_US;
	if (n->pinged_us) {
		/* Still no answer to the last PING: the time so far counts, too. */
		node_sample(n, now_us - n->pinged_us);
		return;
	}
	n->pinged_us = now_us;
	bool redis = n->m->protocol == PROTOCOL_REDIS;
	server_conn_ask(n->ping, redis ? SERVER_RESP : SERVER_META,
			redis ? SLICE("*1\r\n$4\r\nPING\r\n") : SLICE("version\r\n"),
			ping_on_answer, n);
}

/* --- Redis: a store's moved keys are saved to disk ----------------------------------------- */

/* The sources of a store keep a copy of each moved key (common/proto/redis/redis_import.h) until
 * the targets have written it to disk. Then the sources are scanned for these copies, which are
 * deleted.
 *
 * A target that writes an AOF has its data on disk after two seconds at most. One that writes only
 * snapshots is told to write one. One that writes neither is left alone: its operator has chosen
 * so. One that refuses both INFO and BGSAVE gets the two seconds, as it may write an AOF.
 *
 * After an abort there may be copies of keys that have not come back, because the target has lost
 * them. These copies take the place of the keys.
 *
 * Before the first key moves targets save, too, unless nothing has changed since they did: a crash
 * must not bring back old copies of the keys that they are about to get.
 *
 * A target that was restarted meanwhile may have lost keys. Its run id, which was written to it
 * beside the mark, shows that. The job then fails as if the mark were gone, the transition goes on
 * under a new mark, and the copies are moved again where the target lacks them. Without INFO a
 * token (agent/server/redis_needs.h) takes the place of the run id. */

enum {
	SECOND_US = 1000000,
	AOF_SYNC_US = 2 * SECOND_US, /* appendfsync everysec may be late by a second */
	POLL_US = 200000,
	RETRY_US = 5 * SECOND_US, /* a snapshot has failed: the disk may be full */
	DROP_SCAN_COUNT = 1000,
	DROP_PER_KEY = 100, /* keys scanned, and copies deleted, at the cost of one key moved */
};

static void save_step(struct mover_node *n, enum save_step step, uint64_t wait_us)
{
	n->save = step;
	n->save_at_us = clock_now_us() + wait_us;
}

static bool says(struct slice text, const char *word)
{
	return text.n && memmem(text.p, text.n, word, strlen(word));
}

/* --- which process it is ------------------------------------------------------------------- */

/* KEYS: the epoch key, the key for the run id. ARGV: the mark, the run id or "". */
static const char run_script[] = "if redis.call('GET',KEYS[1])~=ARGV[1] then\n"
				 " return redis.error_reply('EPOCH is not '..ARGV[1])\n"
				 "end\n" REDIS_WRITE_EVEN_IF_FULL
				 "if ARGV[2]~='' then redis.call('SET',KEYS[2],ARGV[2],'NX') end\n"
				 "return redis.call('GET',KEYS[2])";

static void run_ask(struct mover_node *n, struct slice run);

/* False: the answer is an error, or there is none. */
static bool run_goes_on(struct mover_node *n, const struct server_answer *a)
{
	n->save_asked = false;
	if (a->why || !mover_awake(n->m)) return false;
	if (!resp_is_error(a->bytes)) return true;
	const struct slice text = mover_text(a->bytes);
	if (says(text, "-EPOCH ")) mover_mark_gone(n);
	else mover_error(n, "its run id cannot be written: %.*s", (int)text.n, text.p);
	return false;
}

static void run_judge(struct mover_node *n, bool same)
{
	if (!same) mover_mark_gone(n);
	else if (n->save == SAVE_RUN) save_step(n, SAVE_GOT, 0);
}

static void token_on_loaded(void *ctx, const struct server_answer *a)
{
	if (run_goes_on(ctx, a) && resp_text(a->bytes).n > 0) run_ask(ctx, resp_text(a->bytes));
}

static void token_on_found(void *ctx, const struct server_answer *a)
{
	if (run_goes_on(ctx, a)) run_judge(ctx, slice_eq(a->bytes, SLICE(REDIS_HAS_TOKEN)));
}

static void run_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (!run_goes_on(n, a)) return;
	const struct slice run = resp_text(a->bytes);
	if (n->run_known) {
		run_judge(n, slice_eq(run, slice_of(n->identity)));
		return;
	}
	n->save_asked = true;
	if (run.n > 0) redis_find_token(n->conn, run, token_on_found, n);
	else redis_load_token(n->conn, token_on_loaded, n);
}

static void run_ask(struct mover_node *n, struct slice run)
{
	struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 }, name = { 0 };
	redis_import_put_name(&name, REDIS_MOVED_PREFIX, &im);
	scratch_printf(&name, ":%s", im.mark);
	resp_put_head(&request, '*', 7);
	resp_put_bulk(&request, SLICE("EVAL"));
	resp_put_bulk(&request, slice_of(run_script));
	resp_put_bulk(&request, SLICE("2"));
	resp_put_bulk(&request, SLICE(REDIS_EPOCH_KEY));
	resp_put_bulk(&request, scratch_slice(&name));
	resp_put_bulk(&request, slice_of(im.mark));
	resp_put_bulk(&request, run);
	n->save_asked = true;
	server_conn_ask(n->conn, SERVER_RESP, scratch_slice(&request), run_on_answer, n);
	scratch_fini(&request);
	scratch_fini(&name);
}

void mover_save_check_run(struct mover_node *n)
{
	run_ask(n, n->run_known ? slice_of(n->identity) : SLICE(""));
}

/* --- saving -------------------------------------------------------------------------------- */

static void save_on_got(struct mover_node *n, struct slice answer)
{
	int64_t keys;
	if (!resp_integer(answer, &keys)) {
		struct slice text = mover_text(answer);
		mover_error(n, "HLEN: %.*s", (int)text.n, text.p);
		save_step(n, SAVE_GOT, SECOND_US);
	} else {
		save_step(n, keys > 0 ? SAVE_HOW : SAVE_DONE, 0);
	}
}

static void save_await_aof(struct mover_node *n)
{
	const bool changed = n->m->kind == MOVER_MOVE || n->m->tally.deleted;
	save_step(n, changed ? SAVE_SYNC : SAVE_DONE, AOF_SYNC_US);
}

static void save_on_how(struct mover_node *n, struct slice answer)
{
	bool moves = n->m->kind == MOVER_MOVE;
	if (redis_refuses_command(answer))
		save_step(n, moves || n->m->tally.deleted ? SAVE_BLIND : SAVE_DONE, 0);
	else if (says(answer, "aof_enabled:1")) save_await_aof(n);
	else if (!moves && says(answer, "rdb_changes_since_last_save:0\r"))
		save_step(n, SAVE_DONE, 0);
	else save_step(n, SAVE_CONFIG, 0);
}

/* "*2\r\n$4\r\nsave\r\n$0\r\n\r\n": no snapshots. A server that does not say may write some. */
static void save_on_config(struct mover_node *n, struct slice answer)
{
	bool none = slice_eq(answer, SLICE("*2\r\n$4\r\nsave\r\n$0\r\n\r\n"));
	save_step(n, none ? SAVE_DONE : SAVE_SNAPSHOT, 0);
}

static void save_on_snapshot(struct mover_node *n, struct slice answer)
{
	struct slice text = mover_text(answer);
	if (text.n && text.p[0] == '+') {
		save_step(n, SAVE_WAIT, POLL_US);
	} else if (redis_refuses_command(answer)) {
		log_warn("%s: it cannot be told to save the keys that it got: %.*s", n->name,
			 (int)text.n, text.p);
		save_step(n, SAVE_DONE, 0);
	} else { /* another snapshot is under way, or there is no memory to begin one */
		mover_error(n, "BGSAVE: %.*s", (int)text.n, text.p);
		save_step(n, SAVE_SNAPSHOT, SECOND_US);
	}
}

static void save_on_blind(struct mover_node *n, struct slice answer)
{
	if (redis_refuses_command(answer)) {
		save_await_aof(n);
	} else if (!resp_is_error(answer)) {
		save_step(n, n->save == SAVE_BLIND ? SAVE_BLIND_WAIT : SAVE_DONE, POLL_US);
	} else {
		const struct slice text = mover_text(answer);
		if (n->save == SAVE_BLIND) mover_error(n, "BGSAVE: %.*s", (int)text.n, text.p);
		save_step(n, n->save, SECOND_US);
	}
}

static void save_on_wait(struct mover_node *n, struct slice answer)
{
	if (says(answer, "rdb_bgsave_in_progress:1")) {
		save_step(n, SAVE_WAIT, POLL_US);
	} else if (says(answer, "rdb_last_bgsave_status:ok")) {
		save_step(n, SAVE_DONE, 0);
	} else {
		mover_error(n, "its snapshot could not be written");
		save_step(n, SAVE_SNAPSHOT, RETRY_US);
	}
}

/* --- deleting the copies that were kept ---------------------------------------------------- */

static void drop_on_any(struct mover_node *n, struct slice answer)
{
	int64_t sets;
	n->cursor = 0;
	if (!resp_integer(answer, &sets)) save_step(n, DROP_ANY, SECOND_US);
	else save_step(n, sets > 0 ? DROP_SCAN : DROP_DONE, 0);
}

static void dropped_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	int64_t revived;
	n->dropping--;
	if (a->why) return; /* with the next connection it begins anew */
	if (says(a->bytes, "-EPOCH ")) {
		mover_mark_gone(n);
	} else if (!resp_integer(a->bytes, &revived)) {
		struct slice text = mover_text(a->bytes);
		mover_error(n, "copies: %.*s", (int)text.n, text.p);
		n->drop_failed = true;
	} else if (revived > 0) {
		n->m->revived = true;
	}
}

/* On the way back: does the key return to this server, and is the copy of this transition? Only
 * then may the copy take the place of a lost key. */
static bool copy_is_home(const struct mover_node *n, struct slice mark, struct slice key)
{
	struct mover_node *src, *dst;
	size_t epoch = strcspn(n->m->mark, ".") + 1;
	return n->m->back && mark.n > epoch && memcmp(mark.p, n->m->mark, epoch) == 0 &&
	       mover_key_moves(n->m, key, &src, &dst) && dst == n;
}

/* Delete the copies among `keys` by one script, which checks the mark once more. KEYS: the epoch
 * key, the hash of keys that have come back, copies. ARGV: the mark, then for each copy "0", or "1"
 * and the name of its key, whose place it takes when the key is lost. */
static uint32_t drop_copies(struct mover_node *n, struct slice keys)
{
	static const char script[] =
	    "if redis.call('GET',KEYS[1])~=ARGV[1] then\n"
	    " return redis.error_reply('EPOCH is not '..ARGV[1])\n"
	    "end\n"
	    "local n=0\n"
	    "for i=3,#KEYS do\n"
	    " local k=string.sub(ARGV[i-1],2)\n"
	    " if ARGV[i-1]~='0' and redis.call('HEXISTS',KEYS[2],k)==0\n"
	    "   and redis.call('EXISTS',k)==0 and redis.call('EXISTS',KEYS[i])==1 then\n"
	    "  redis.call('RENAME',KEYS[i],k)\n"
	    "  n=n+1\n"
	    " else redis.call('UNLINK',KEYS[i]) end\n"
	    "end\n"
	    "return n";
	struct redis_import im = mover_import(n->m);
	struct scratch names = { 0 }, of = { 0 }, request = { 0 }, word = { 0 };
	struct slice mark, key;
	size_t head;
	uint64_t count;
	uint32_t copies = 0;
	char digits[12];
	if (!resp_array(keys, &head, &count)) return 0;
	for (size_t at = head; count > 0; count--) {
		struct slice value = resp_value(keys.p + at, keys.n - at);
		at += value.n;
		if (!redis_import_is_kept(resp_text(value), &mark, &key)) continue;
		scratch_puts(&names, value);
		scratch_clear(&word);
		scratch_puts(&word, copy_is_home(n, mark, key) ? SLICE("1") : SLICE("0"));
		if (word.p[0] == '1') scratch_puts(&word, key);
		resp_put_bulk(&of, scratch_slice(&word));
		copies++;
	}
	if (copies) {
		snprintf(digits, sizeof(digits), "%u", copies + 2);
		resp_put_head(&request, '*', 6 + 2ull * copies);
		resp_put_bulk(&request, SLICE("EVAL"));
		resp_put_bulk(&request, slice_of(script));
		resp_put_bulk(&request, slice_of(digits));
		resp_put_bulk(&request, SLICE(REDIS_EPOCH_KEY));
		scratch_clear(&word);
		redis_import_put_name(&word, REDIS_MOVED_PREFIX, &im);
		resp_put_bulk(&request, scratch_slice(&word));
		scratch_puts(&request, scratch_slice(&names));
		resp_put_bulk(&request, slice_of(n->m->mark));
		scratch_puts(&request, scratch_slice(&of));
		n->dropping++;
		server_conn_ask(n->conn, SERVER_RESP, scratch_slice(&request), dropped_on_answer,
				n);
	}
	scratch_fini(&names);
	scratch_fini(&of);
	scratch_fini(&word);
	scratch_fini(&request);
	return copies;
}

static void drop_on_scan(struct mover_node *n, struct slice answer)
{
	struct slice keys;
	if (!mover_scan_read(answer, &n->cursor, &keys)) {
		struct slice text = mover_text(answer);
		mover_error(n, "SCAN: %.*s", (int)text.n, text.p);
		save_step(n, DROP_ANY, SECOND_US);
		return;
	}
	double work = (double)(DROP_SCAN_COUNT + drop_copies(n, keys)) / DROP_PER_KEY;
	save_step(n, n->cursor ? DROP_SCAN : DROP_MARKS,
		  (uint64_t)(work * SECOND_US / mover_node_pace(n)));
}

static void drop_on_marks(struct mover_node *n, struct slice answer)
{
	(void)answer;
	save_step(n, DROP_DONE, 0);
}

/* --- one step after the other -------------------------------------------------------------- */

static void (*const on_answer[])(struct mover_node *n, struct slice answer) = {
	[SAVE_GOT] = save_on_got,	   [SAVE_HOW] = save_on_how,
	[SAVE_CONFIG] = save_on_config,	   [SAVE_SNAPSHOT] = save_on_snapshot,
	[SAVE_WAIT] = save_on_wait,	   [SAVE_BLIND] = save_on_blind,
	[SAVE_BLIND_WAIT] = save_on_blind, [DROP_ANY] = drop_on_any,
	[DROP_SCAN] = drop_on_scan,	   [DROP_MARKS] = drop_on_marks,
};

static void save_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->save_asked = false;
	if (!a->why && mover_awake(n->m)) on_answer[n->save](n, a->bytes);
}

static void save_ask(struct mover_node *n, const char *command)
{
	struct scratch request = { 0 };
	scratch_printf(&request, "%s\r\n", command);
	n->save_asked = true;
	server_conn_ask(n->conn, SERVER_RESP, scratch_slice(&request), save_on_answer, n);
	scratch_fini(&request);
}

/* The sets of marks of both directions: an aborted transition leaves copies of both. And the count
 * of keys that a full server may take, which stands for the memory of these copies. */
static void save_ask_sets(struct mover_node *n, const char *verb)
{
	struct redis_import im = mover_import(n->m);
	struct scratch command = { 0 };
	scratch_puts(&command, slice_of(verb));
	for (int back = 0; back < 2; back++) {
		im.back = back;
		scratch_puts(&command, SLICE(" "));
		redis_import_put_name(&command, REDIS_KEPT_PREFIX, &im);
	}
	im.back = false;
	scratch_puts(&command, SLICE(" "));
	redis_import_put_name(&command, REDIS_ROOM_PREFIX, &im);
	scratch_put(&command, "", 1);
	save_ask(n, command.p);
	scratch_fini(&command);
}

static void save_ask_got(struct mover_node *n)
{
	struct redis_import im = mover_import(n->m);
	struct scratch command = { 0 };
	scratch_puts(&command, SLICE("HLEN "));
	redis_import_put_name(&command, REDIS_MOVED_PREFIX, &im);
	scratch_put(&command, "", 1);
	save_ask(n, command.p);
	scratch_fini(&command);
}

static void save_go_on(struct mover_node *n)
{
	char command[80];
	switch (n->save) {
	case SAVE_RUN:
		if (n->m->kind == MOVER_MOVE) mover_save_check_run(n);
		else n->save = SAVE_HOW;
		break;
	case SAVE_GOT: save_ask_got(n); break;
	case SAVE_HOW:
	case SAVE_WAIT: save_ask(n, "INFO persistence"); break;
	case SAVE_SYNC: n->save = SAVE_DONE; break;
	case SAVE_CONFIG: save_ask(n, "CONFIG GET save"); break;
	case SAVE_BLIND:
	case SAVE_BLIND_WAIT:
	case SAVE_SNAPSHOT: save_ask(n, "BGSAVE"); break;
	case DROP_ANY: save_ask_sets(n, "EXISTS"); break;
	case DROP_SCAN:
		snprintf(command, sizeof(command),
			 "SCAN %llu MATCH " REDIS_KEPT_PREFIX "* COUNT %d",
			 (unsigned long long)n->cursor, DROP_SCAN_COUNT);
		save_ask(n, command);
		break;
	case DROP_MARKS:
		if (n->dropping > 0) break;
		if (n->drop_failed) {
			n->drop_failed = false;
			save_step(n, DROP_ANY, SECOND_US);
		} else {
			save_ask_sets(n, "UNLINK");
		}
		break;
	case SAVE_DONE:
	case DROP_DONE: break;
	}
}

/* Has every server reached `step`? */
static bool all_at(const struct mover *m, enum save_step step)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->conn && n->save != step) return false;
	}
	return true;
}

bool mover_save_turn(struct mover *m, uint64_t now_us)
{
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		struct mover_node *n = &m->nodes[i];
		if (!n->conn || n->save_asked || now_us < n->save_at_us) continue;
		if (!server_conn_up(n->conn) || !n->identity[0]) continue;
		if (m->stage == STAGE_SAVE && !n->names[!m->back]) n->save = SAVE_DONE;
		save_go_on(n);
	}
	if (m->stage == STAGE_DROP) {
		if (!all_at(m, DROP_DONE) || !m->revived) return all_at(m, DROP_DONE);
		m->revived = false; /* save them, too */
		m->stage = STAGE_SAVE;
		for (uint32_t i = 0; i < m->node_count; i++) m->nodes[i].save = SAVE_HOW;
		return false;
	}
	if (!all_at(m, SAVE_DONE)) return false;
	if (m->kind != MOVER_MOVE) return true;
	m->stage = STAGE_DROP;
	for (uint32_t i = 0; i < m->node_count; i++) m->nodes[i].save = DROP_ANY;
	return false;
}

/* --- Redis: function libraries ------------------------------------------------------------- */

/* A server that is new in the ring gets the function libraries of the other servers before any key
 * moves: otherwise FCALL would fail for the keys that it gets.
 *
 * A library that a client loads later reaches the servers of both rings: proxies send FUNCTION LOAD
 * to all of them. Servers before 7.0 have no functions. */

struct library {
	struct slice name, code; /* in mover_node.functions */
};

static struct slice element(struct slice array, size_t *at)
{
	struct slice value = resp_value(array.p + *at, array.n - *at);
	*at += value.n;
	return value;
}

/* The library at *at of an answer to FUNCTION LIST WITHCODE: names and values in turn. */
static struct library library_read(struct slice answer, size_t *at)
{
	struct library l = { 0 };
	struct slice all = element(answer, at);
	size_t in;
	uint64_t count;
	if (!resp_array(all, &in, &count)) return l;
	for (; count >= 2; count -= 2) {
		struct slice name = resp_text(element(all, &in)), value = element(all, &in);
		if (slice_eq(name, SLICE("library_name"))) l.name = resp_text(value);
		if (slice_eq(name, SLICE("library_code"))) l.code = resp_text(value);
	}
	return l;
}

/* The library of this name at `n`; with an empty name: there is none. */
static struct library library_find(const struct mover_node *n, struct slice name)
{
	struct slice answer = scratch_slice(&n->functions);
	size_t at;
	uint64_t count;
	if (resp_array(answer, &at, &count)) {
		for (; count > 0; count--) {
			struct library l = library_read(answer, &at);
			if (slice_eq(l.name, name)) return l;
		}
	}
	return (struct library){ 0 };
}

static void load_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->functions_asked--;
	if (a->why) {
		n->functions_known = false; /* ask again which libraries it has */
		return;
	}
	struct slice text = mover_text(a->bytes);
	if (text.n && text.p[0] == '-')
		mover_fail(n->m, n, "a function library cannot be loaded there: %.*s", (int)text.n,
			   text.p);
}

static void library_give(struct mover_node *n, const struct mover_node *from,
			 const struct library *l)
{
	struct library has = library_find(n, l->name);
	if (has.name.n) {
		if (!slice_eq(has.code, l->code))
			mover_fail(n->m, n, "its function library %.*s is not the one of %s",
				   (int)(l->name.n < 60 ? l->name.n : 60), l->name.p, from->name);
		return;
	}
	struct scratch request = { 0 };
	resp_put_head(&request, '*', 3);
	resp_put_bulk(&request, SLICE("FUNCTION"));
	resp_put_bulk(&request, SLICE("LOAD"));
	resp_put_bulk(&request, l->code);
	n->functions_asked++;
	server_conn_ask(n->conn, SERVER_RESP, scratch_slice(&request), load_on_answer, n);
	scratch_fini(&request);
}

static bool is_old(const struct mover_node *n)
{
	return n->conn && n->names[n->m->back] && !n->lost;
}

static bool is_new(const struct mover_node *n)
{
	return n->conn && !n->names[n->m->back];
}

/* Does an earlier server have this library? The first one that has it gives it. */
static bool given_before(const struct mover *m, uint32_t before, struct slice name)
{
	for (uint32_t i = 0; i < before; i++)
		if (is_old(&m->nodes[i]) && library_find(&m->nodes[i], name).name.n) return true;
	return false;
}

/* Load all libraries of the old servers there. */
static void functions_give(struct mover_node *n)
{
	struct mover *m = n->m;
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *old = &m->nodes[i];
		struct slice answer = scratch_slice(&old->functions);
		size_t at;
		uint64_t count;
		if (!is_old(old) || !resp_array(answer, &at, &count)) continue;
		for (; count > 0 && !m->over; count--) {
			struct library l = library_read(answer, &at);
			if (l.name.n && !given_before(m, i, l.name)) library_give(n, old, &l);
		}
	}
}

static void list_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->functions_asked--;
	if (a->why) return;
	struct slice text = mover_text(a->bytes);
	scratch_clear(&n->functions);
	n->functions_known = true;
	if (text.n && text.p[0] != '-') scratch_puts(&n->functions, a->bytes);
	else if (!memmem(text.p, text.n, "unknown command", 15))
		log_warn("%s: its function libraries are not known: %.*s", n->name, (int)text.n,
			 text.p);
}

static void functions_ask(struct mover_node *n)
{
	n->functions_asked++;
	server_conn_ask(n->conn, SERVER_RESP,
			SLICE("*3\r\n$8\r\nFUNCTION\r\n$4\r\nLIST\r\n$8\r\nWITHCODE\r\n"),
			list_on_answer, n);
}

bool mover_functions_turn(struct mover *m)
{
	bool any_new = false, known = true, idle = true;
	for (uint32_t i = 0; i < m->node_count; i++) any_new |= is_new(&m->nodes[i]);
	for (uint32_t i = 0; any_new && i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (!is_old(n) && !is_new(n)) continue;
		known &= n->functions_known;
		idle &= n->functions_asked == 0;
		if (!n->functions_known && !n->functions_asked && server_conn_up(n->conn))
			functions_ask(n);
	}
	if (!known || !idle) return false;
	if (m->functions_given || !any_new) return true;
	m->functions_given = true;
	for (uint32_t i = 0; i < m->node_count && !m->over; i++)
		if (is_new(&m->nodes[i])) functions_give(&m->nodes[i]);
	return false;
}

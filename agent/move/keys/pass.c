#include "agent/move/keys/pass.h"

#include <stdlib.h>
#include <string.h>

#include "agent/move/keys/key_errors.h"
#include "agent/move/keys/left.h"
#include "agent/move/servers/latency.h"
#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/memory.h"
#include "common/model/pool/own_names.h"

enum {
	SECOND_US = 1000000,
	AGAIN_US = SECOND_US,
	REST_MIN_MS = 200, /* after a pass in which a key has failed; doubled each time */
	REST_MAX_MS = 10000,
	IDLE_ROUNDS_MAX = 1,	  /* after more, another round over a server is no progress */
	SPOOL_LOW = 2000,	  /* with fewer keys in the spool SCAN goes on            */
	UNSEEN_BYTES = 256 << 10, /* a source is asked for so much at a time              */
};

/* --- listing ------------------------------------------------------------------------------- */

static bool is_stray(const struct key_server *n, const struct key_server *src,
		     const struct key_server *dst)
{
	if (!src || !dst || dst == n || (n->pipeline->keeps_both && src == n)) return false;
	return src->has_strays || dst->has_strays;
}

/* Is this key at `n` one for the job? */
static bool is_wanted(const struct key_server *n, struct slice key)
{
	const struct mover_job *m = n->m;
	struct key_server *src, *dst;
	/* No ring places the gutter's copies by their names, and they expire by themselves. */
	if (slice_begins(key, SLICE(OWN_GUTTER_PREFIX))) return false;
	const bool moves = key_finds_servers(n, key, &src, &dst);
	if (m->strays) return is_stray(n, src ? src : dst, dst ? dst : src);
	if (m->kind != MOVER_SCRUB_TARGETS) return moves && n == src;
	/* All that a new server has is left from earlier, also what others have and keep. In a
	 * cache a server that was out of the ring counts as new, too. */
	const bool is_new = !m->back && (m->storage ? src && !n->node->names[0] : !n->node->in[0]);
	/* In a store the keys of a lost source are here already, or nowhere. What a cache has of
	 * them is old. */
	return (is_new || (moves && n == dst)) && !(m->storage && src->node->lost);
}

static void node_count_checked(struct key_server *n)
{
	if (n->idle_rounds <= IDLE_ROUNDS_MAX) n->m->tally.checked++;
}

void mover_node_found(struct key_server *n, struct slice key, uint64_t cas, uint64_t size)
{
	struct mover_job *m = n->m;
	m->tally.scanned++;
	n->pass.listed++;
	/* The list after a failed pass is no progress: the same keys may fail again. */
	if (n->rest_ms == 0 || n->idle_rounds == 0) node_count_checked(n);
	if (!is_wanted(n, key)) return;
	n->pass.wanted++;
	struct spool_entry e = { .hash = spool_hash(key), .cas = cas, .size = size };
	if (!spool_takes(&n->spool, e.hash)) return;
	m->tally.found++;
	n->pass.found++;
	n->round.found++;
	spool_put(&n->spool, &e, key);
}

void mover_node_listed(struct key_server *n)
{
	n->scan = SCAN_LISTED;
	mover_node_estimate(n);
}

void mover_node_restart(struct key_server *n)
{
	if (n->scan == SCAN_DONE) return;
	n->scan = SCAN_RESTING;
	n->rest_ms = n->rest_ms ? n->rest_ms * 2 : REST_MIN_MS;
	if (n->rest_ms > REST_MAX_MS) n->rest_ms = REST_MAX_MS;
	n->rest_until_us = clock_now_us() + n->rest_ms * 1000ull;
	spool_reset(&n->spool);
}

static void pass_begin(struct key_server *n)
{
	uint64_t worked = n->m->tally.moved + n->m->tally.deleted;
	if (n->spool.lo == 0 && n->pass.listed > 0) {
		n->idle_rounds = worked == n->worked_at ? n->idle_rounds + 1 : 0;
		n->worked_at = worked;
	}
	n->pass = (struct pass_counts){ 0 };
	if (n->spool.lo == 0) n->round = (struct round_counts){ 0 };
	n->scan = SCAN_ASKED;
	n->m->tally.passes++;
	if (mover_node_may_have_keys(n->node)) n->pipeline->ops->list(n);
	else mover_node_listed(n);
}

/* All keys that were listed have been worked on. */
static void pass_end(struct key_server *n)
{
	if (n->pass.failed || n->spool.has_lost_keys) {
		mover_node_restart(n);
		return;
	}
	n->rest_ms = 0;
	bool more = spool_next_range(&n->spool), again = more || n->pipeline->ops->again(n);
	if (!more) {
		n->rounds++;
		n->left_counted = false; /* the next round may list other keys */
		spool_reset(&n->spool);
	}
	n->scan = again ? SCAN_START : SCAN_DONE;
}

/* --- one key ------------------------------------------------------------------------------- */

static void key_begin(struct key_server *n, struct key_server *owner, struct key_server *dst)
{
	const struct spool_entry *e = spool_first(&n->spool);
	struct slice key = spool_key(&n->spool, e);
	struct mover_key *k = xcalloc(1, sizeof(*k) + key.n + 1);
	k->owner = owner;
	k->dst = dst;
	if (n->m->kind == MOVER_MOVE && !k->dst->node->conn) mover_node_connect(k->dst->node);
	k->src = n;
	k->hash = e->hash;
	k->cas = e->cas;
	k->size = e->size;
	k->tries = e->tries;
	/* Until the size of a value is known, a guess counts. Otherwise the limit would be exceeded
	 * by more, the more keys are begun at once. */
	if (n->m->kind == MOVER_MOVE) {
		k->charged = e->size ? (double)e->size : n->m->tally.byte_guess;
		n->unseen += k->charged;
		dst->node->incoming++;
	}
	n->pipeline->byte_tokens -= k->charged;
	k->n = (uint32_t)key.n;
	memcpy(k->key, key.p, key.n);
	spool_pop(&n->spool);
	LIST_INSERT_HEAD(&n->busy, k, link);
	n->busy_count++;
	n->pipeline->ops->work(k);
}

void mover_limit_held(struct key_pipeline *p)
{
	const struct mover_job *m = p->m;
	uint64_t most = m->limits.bytes_held_max ? m->limits.bytes_held_max : MOVER_BYTES_MAX;
	bool hold = p->held > (p->held_up ? most / 2 : most);
	if (hold == p->held_up) return;
	p->held_up = hold;
	for (uint32_t i = 0; i < m->node_count; i++)
		if (m->nodes[i].conn) server_conn_hold(m->nodes[i].conn, hold);
}

void mover_key_release(struct mover_key *k)
{
	k->src->pipeline->held -= k->held;
	k->held = 0;
}

void mover_key_hold(struct mover_key *k, size_t bytes)
{
	struct mover_job *m = k->src->m;
	k->held = bytes;
	k->src->pipeline->held += bytes;
	k->src->pipeline->byte_tokens -= (double)bytes - k->charged;
	m->tally.byte_guess += ((double)bytes - m->tally.byte_guess) / 16;
	k->src->unseen -= k->charged;
	k->charged = 0;
	m->tally.bytes += bytes;
	mover_limit_held(k->src->pipeline);
}

static void key_free(struct mover_key *k)
{
	struct key_server *n = k->src;
	mover_key_release(k);
	n->pipeline->byte_tokens += k->charged; /* it had no value to move */
	n->unseen -= k->charged;
	LIST_REMOVE(k, link);
	n->busy_count--;
	if (n->m->kind == MOVER_MOVE) k->dst->node->incoming--;
	free(k);
}

void mover_key_failed(struct mover_key *k, struct key_server *at, const char *what,
		      struct slice answer)
{
	mover_key_error(k, at, what, answer);
	k->src->pass.failed++;
	key_free(k);
}

void mover_key_done(struct mover_key *k)
{
	node_count_checked(k->src);
	k->src->m->tally.ended++;
	key_free(k);
}

void mover_key_end(struct mover_key *k)
{
	struct key_server *n = k->src;
	mover_key_done(k);
	mover_node_refill(n);
}

bool mover_key_goes_on(struct mover_key *k, struct key_server *asked, const struct server_answer *a,
		       const char *what)
{
	if (a->why) mover_key_failed(k, asked, what, slice_of(a->why));
	else if (!mover_awake(k->src->m)) mover_key_done(k);
	else return true;
	return false;
}

bool mover_key_can_ask(struct mover_key *k, struct key_server *n, const struct server_conn *c)
{
	if (c && server_conn_up(c)) return true;
	mover_key_failed(k, n, "connection", SLICE("not connected"));
	return false;
}

void mover_key_again(struct mover_key *k)
{
	struct key_server *n = k->src;
	struct spool_entry e = { .hash = k->hash,
				 .cas = k->cas,
				 .size = k->size,
				 .tries = k->tries + 1,
				 .not_before_us = clock_now_us() + AGAIN_US };
	if (spool_takes(&n->spool, e.hash)) spool_put(&n->spool, &e, mover_key_slice(k));
	mover_key_done(k);
}

/* --- the turn ------------------------------------------------------------------------------ */

bool mover_bytes_allow(struct key_pipeline *p, uint64_t now)
{
	const struct mover_job *m = p->m;
	if (m->limits.bytes_per_s == 0) return true;
	double per_s = (double)m->limits.bytes_per_s, most = per_s / 10;
	p->byte_tokens += per_s * (double)(now - p->byte_at_us) / SECOND_US;
	if (p->byte_tokens > most) p->byte_tokens = most;
	p->byte_at_us = now;
	return p->byte_tokens > 0;
}

static uint32_t window_of(const struct key_server *n)
{
	if (n->m->protocol != PROTOCOL_REDIS) return MOVER_WINDOW;
	return mover_request_sizes(n->node, n->m->outcome.turn_us)->window;
}

static bool key_may_begin(struct key_server *n, uint64_t now)
{
	struct mover_job *m = n->m;
	if (spool_waiting(&n->spool) == 0 || n->busy_count >= window_of(n) || n->pipeline->held_up)
		return false;
	if (spool_first(&n->spool)->not_before_us > now) return false;
	/* A server answers all requests that it has before it listens to other clients. */
	if (n->unseen > UNSEEN_BYTES) return false;
	return mover_bytes_allow(n->pipeline, now) &&
	       rate_allows(&n->node->rate, now, m->limits.keys_per_s);
}

void mover_node_list_more(struct key_server *n)
{
	const struct mover_job *m = n->m;
	if (m->over || m->paused || n->scan != SCAN_ASKED || !n->pipeline->ops->more) return;
	if (spool_waiting(&n->spool) < SPOOL_LOW && server_conn_up(n->node->conn))
		n->pipeline->ops->more(n);
}

static void node_work(struct key_server *n, uint64_t now)
{
	struct mover_job *m = n->m;
	const struct pipeline_gates *gates = &n->pipeline->gates;
	struct key_server *owner, *dst;
	/* A Redis key that moves only joins a batch, and the batch waits for the server's time. */
	const bool needs_time = m->protocol != PROTOCOL_REDIS || m->kind != MOVER_MOVE;
	mover_node_list_more(n);
	if (needs_time && !mover_node_has_time(n->node, now)) return;
	while (!m->over && server_conn_up(n->node->conn) && key_may_begin(n, now)) {
		const struct slice key = spool_key(&n->spool, spool_first(&n->spool));
		key_finds_servers(n, key, &owner, &dst);
		if (m->kind == MOVER_MOVE && dst->node->incoming >= MOVER_INCOMING_MAX) return;
		if (m->kind == MOVER_MOVE && needs_time && !mover_node_has_time(dst->node, now))
			return;
		if (m->kind == MOVER_MOVE && !gates->admits(gates->ctx, n->node, dst->node, key.n))
			return;
		rate_take(&n->node->rate);
		key_begin(n, owner, dst);
	}
}

void mover_node_refill(struct key_server *n)
{
	struct mover_job *m = n->m;
	if (m->over || m->paused || n->busy_count > window_of(n) / 2) return;
	if (n->scan == SCAN_ASKED || n->scan == SCAN_LISTED) node_work(n, clock_now_us());
}

void mover_node_turn(struct key_server *n, uint64_t now)
{
	struct mover_job *m = n->m;
	if (n->scan == SCAN_RESTING && now >= n->rest_until_us && n->busy_count == 0)
		n->scan = SCAN_START;
	if (m->paused) return;
	if (n->pipeline->ops->turn) n->pipeline->ops->turn(n);
	bool ready = server_conn_up(n->node->conn) &&
		     (!n->node->list || server_conn_up(n->node->list)) &&
		     (m->protocol != PROTOCOL_REDIS || n->node->identity[0]);
	if (n->scan == SCAN_START && ready) pass_begin(n);
	if (n->scan == SCAN_ASKED || n->scan == SCAN_LISTED) node_work(n, now);
	mover_node_estimate(n);
	if (n->scan == SCAN_LISTED && spool_waiting(&n->spool) == 0 && n->busy_count == 0)
		pass_end(n);
}

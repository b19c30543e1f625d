#include "agent/move/mover_pass.h"

#include <stdlib.h>
#include <string.h>

#include "agent/move/mover.h"
#include "agent/move/mover_checkpoint.h"
#include "agent/move/mover_impl.h"
#include "agent/move/mover_latency.h"
#include "agent/move/mover_left.h"
#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_requests.h"
#include "agent/move/mover_room.h"
#include "agent/move/mover_strays.h"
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

static bool is_stray(const struct mover_node *n, const struct mover_node *src,
		     const struct mover_node *dst)
{
	if (!src || !dst || dst == n || (n->m->keeps_both && src == n)) return false;
	return src->has_strays || dst->has_strays;
}

/* Is this key at `n` one for the job? */
static bool is_wanted(const struct mover_node *n, struct slice key)
{
	const struct mover *m = n->m;
	struct mover_node *src, *dst;
	/* No ring places the gutter's copies by their names, and they expire by themselves. */
	if (slice_begins(key, SLICE(OWN_GUTTER_PREFIX))) return false;
	const bool moves = mover_key_moves(m, key, &src, &dst);
	if (m->strays) return is_stray(n, src ? src : dst, dst ? dst : src);
	if (m->kind != MOVER_SCRUB_TARGETS) return moves && n == src;
	/* All that a new server has is left from earlier, also what others have and keep. In a
	 * cache a server that was out of the ring counts as new, too. */
	const bool is_new = !m->back && (m->storage ? src && !n->names[0] : !n->in[0]);
	/* In a store the keys of a lost source are here already, or nowhere. What a cache has of
	 * them is old. */
	return (is_new || (moves && n == dst)) && !(m->storage && src->lost);
}

static void node_count_checked(struct mover_node *n)
{
	if (n->idle_rounds <= IDLE_ROUNDS_MAX) n->m->tally.checked++;
}

void mover_node_found(struct mover_node *n, struct slice key, uint64_t cas, uint64_t size)
{
	struct mover *m = n->m;
	m->tally.scanned++;
	n->pass_listed++;
	/* The list after a failed pass is no progress: the same keys may fail again. */
	if (n->rest_ms == 0 || n->idle_rounds == 0) node_count_checked(n);
	if (!is_wanted(n, key)) return;
	n->pass_wanted++;
	struct spool_entry e = { .hash = spool_hash(key), .cas = cas, .size = size };
	if (!spool_takes(&n->spool, e.hash)) return;
	m->tally.found++;
	n->pass_found++;
	n->round_found++;
	spool_put(&n->spool, &e, key);
}

void mover_node_listed(struct mover_node *n)
{
	n->scan = SCAN_LISTED;
	mover_node_estimate(n);
}

void mover_node_restart(struct mover_node *n)
{
	if (n->scan == SCAN_DONE || n->scan == SCAN_OFF) return;
	n->scan = SCAN_RESTING;
	n->rest_ms = n->rest_ms ? n->rest_ms * 2 : REST_MIN_MS;
	if (n->rest_ms > REST_MAX_MS) n->rest_ms = REST_MAX_MS;
	n->rest_until_us = clock_now_us() + n->rest_ms * 1000ull;
	spool_reset(&n->spool);
}

static void pass_begin(struct mover_node *n)
{
	uint64_t worked = n->m->tally.moved + n->m->tally.deleted;
	if (n->spool.lo == 0 && n->pass_listed > 0) {
		n->idle_rounds = worked == n->worked_at ? n->idle_rounds + 1 : 0;
		n->worked_at = worked;
	}
	n->pass_listed = n->pass_found = n->pass_wanted = n->pass_failed = 0;
	if (n->spool.lo == 0)
		n->round_found = n->round_big = n->round_leftover = n->round_others = 0;
	n->cursor = n->scan_at_us = 0;
	n->scan_asked = false;
	n->scan = SCAN_ASKED;
	n->m->tally.passes++;
	if (mover_node_may_have_keys(n)) n->m->ops->list(n);
	else mover_node_listed(n);
}

/* All keys that were listed have been worked on. */
static void pass_end(struct mover_node *n)
{
	if (n->pass_failed || n->spool.has_lost_keys) {
		mover_node_restart(n);
		return;
	}
	n->rest_ms = 0;
	bool more = spool_next_range(&n->spool), again = more || n->m->ops->again(n);
	if (!more) {
		n->rounds++;
		n->left_counted = false; /* the next round may list other keys */
		spool_reset(&n->spool);
	}
	n->scan = again ? SCAN_START : SCAN_DONE;
}

/* --- one key ------------------------------------------------------------------------------- */

static void key_begin(struct mover_node *n, struct mover_node *owner, struct mover_node *dst)
{
	const struct spool_entry *e = spool_first(&n->spool);
	struct slice key = spool_key(&n->spool, e);
	struct mover_key *k = xcalloc(1, sizeof(*k) + key.n + 1);
	k->owner = owner;
	k->dst = dst;
	if (n->m->kind == MOVER_MOVE && !k->dst->conn) mover_node_connect(k->dst);
	k->src = n;
	k->hash = e->hash;
	k->cas = e->cas;
	k->size = e->size;
	k->tries = e->tries;
	/* Until the size of a value is known, a guess counts. Otherwise the limit would be exceeded
	 * by more, the more keys are begun at once. */
	if (n->m->kind == MOVER_MOVE) {
		k->charged = e->size ? (double)e->size : n->m->byte_guess;
		n->unseen += k->charged;
		dst->incoming++;
	}
	n->m->byte_tokens -= k->charged;
	k->n = (uint32_t)key.n;
	memcpy(k->key, key.p, key.n);
	spool_pop(&n->spool);
	LIST_INSERT_HEAD(&n->busy, k, link);
	n->busy_count++;
	if (n->m->strays && n->m->protocol == PROTOCOL_REDIS) mover_stray_unlink(k);
	else n->m->ops->work(k);
}

void mover_limit_held(struct mover *m)
{
	uint64_t most = m->limits.bytes_held_max ? m->limits.bytes_held_max : MOVER_BYTES_MAX;
	bool hold = m->held > (m->held_up ? most / 2 : most);
	if (hold == m->held_up) return;
	m->held_up = hold;
	for (uint32_t i = 0; i < m->node_count; i++)
		if (m->nodes[i].conn) server_conn_hold(m->nodes[i].conn, hold);
}

void mover_key_release(struct mover_key *k)
{
	k->src->m->held -= k->held;
	k->held = 0;
}

void mover_key_hold(struct mover_key *k, size_t bytes)
{
	struct mover *m = k->src->m;
	k->held = bytes;
	m->held += bytes;
	m->byte_tokens -= (double)bytes - k->charged;
	m->byte_guess += ((double)bytes - m->byte_guess) / 16;
	k->src->unseen -= k->charged;
	k->charged = 0;
	m->tally.bytes += bytes;
	mover_limit_held(m);
}

static void key_free(struct mover_key *k)
{
	struct mover_node *n = k->src;
	mover_key_release(k);
	n->m->byte_tokens += k->charged; /* it had no value to move */
	n->unseen -= k->charged;
	LIST_REMOVE(k, link);
	n->busy_count--;
	if (n->m->kind == MOVER_MOVE) k->dst->incoming--;
	free(k);
}

void mover_key_failed(struct mover_key *k, struct mover_node *at, const char *what,
		      struct slice answer)
{
	mover_key_error(k, at, what, answer);
	k->src->pass_failed++;
	key_free(k);
}

void mover_key_done(struct mover_key *k)
{
	node_count_checked(k->src);
	k->src->m->tally.ended++;
	key_free(k);
}

void mover_key_again(struct mover_key *k)
{
	struct mover_node *n = k->src;
	struct spool_entry e = { .hash = k->hash,
				 .cas = k->cas,
				 .size = k->size,
				 .tries = k->tries + 1,
				 .not_before_us = clock_now_us() + AGAIN_US };
	if (spool_takes(&n->spool, e.hash)) spool_put(&n->spool, &e, mover_key_slice(k));
	mover_key_done(k);
}

/* --- the turn ------------------------------------------------------------------------------ */

bool mover_bytes_allow(struct mover *m, uint64_t now)
{
	if (m->limits.bytes_per_s == 0) return true;
	double per_s = (double)m->limits.bytes_per_s, most = per_s / 10;
	m->byte_tokens += per_s * (double)(now - m->byte_at_us) / SECOND_US;
	if (m->byte_tokens > most) m->byte_tokens = most;
	m->byte_at_us = now;
	return m->byte_tokens > 0;
}

static uint32_t window_of(const struct mover_node *n)
{
	if (n->m->protocol != PROTOCOL_REDIS) return MOVER_WINDOW;
	return mover_request_sizes(n, n->m->turn_us)->window;
}

static bool key_may_begin(struct mover_node *n, uint64_t now)
{
	struct mover *m = n->m;
	if (spool_waiting(&n->spool) == 0 || n->busy_count >= window_of(n) || m->held_up)
		return false;
	if (spool_first(&n->spool)->not_before_us > now) return false;
	/* A server answers all requests that it has before it listens to other clients. */
	if (n->unseen > UNSEEN_BYTES) return false;
	return mover_bytes_allow(m, now) && rate_allows(&n->rate, now, m->limits.keys_per_s);
}

void mover_node_list_more(struct mover_node *n)
{
	const struct mover *m = n->m;
	if (m->over || m->paused || n->scan != SCAN_ASKED || !m->ops->more) return;
	if (spool_waiting(&n->spool) < SPOOL_LOW && server_conn_up(n->conn)) m->ops->more(n);
}

static void node_work(struct mover_node *n, uint64_t now)
{
	struct mover *m = n->m;
	struct mover_node *owner, *dst;
	/* A Redis key that moves only joins a batch, and the batch waits for the server's time. */
	const bool needs_time = m->protocol != PROTOCOL_REDIS || m->kind != MOVER_MOVE;
	mover_node_list_more(n);
	if (needs_time && !mover_node_has_time(n, now)) return;
	while (!m->over && server_conn_up(n->conn) && key_may_begin(n, now)) {
		const struct slice key = spool_key(&n->spool, spool_first(&n->spool));
		mover_key_moves(m, key, &owner, &dst);
		if (m->kind == MOVER_MOVE && dst->incoming >= MOVER_INCOMING_MAX) return;
		if (m->kind == MOVER_MOVE && needs_time && !mover_node_has_time(dst, now)) return;
		if (m->kind == MOVER_MOVE &&
		    (!mover_room_admits(dst, key.n) || !mover_checkpoint_admits(n, dst, key.n)))
			return;
		rate_take(&n->rate);
		key_begin(n, owner, dst);
	}
}

void mover_node_refill(struct mover_node *n)
{
	struct mover *m = n->m;
	if (m->over || m->paused || n->busy_count > window_of(n) / 2) return;
	if (n->scan == SCAN_ASKED || n->scan == SCAN_LISTED) node_work(n, clock_now_us());
}

void mover_node_turn(struct mover_node *n, uint64_t now)
{
	struct mover *m = n->m;
	if (n->scan == SCAN_RESTING && now >= n->rest_until_us && n->busy_count == 0)
		n->scan = SCAN_START;
	if (m->paused) return;
	if (m->ops->turn) m->ops->turn(n);
	bool ready = server_conn_up(n->conn) && (!n->list || server_conn_up(n->list)) &&
		     (!m->ops->identify || n->identity[0]);
	if (n->scan == SCAN_START && ready) pass_begin(n);
	if (n->scan == SCAN_ASKED || n->scan == SCAN_LISTED) node_work(n, now);
	mover_node_estimate(n);
	if (n->scan == SCAN_LISTED && spool_waiting(&n->spool) == 0 && n->busy_count == 0)
		pass_end(n);
}

#include "agent/move/chores/delayed_flush.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/proto/memcached/codec_mc_edit.h"

enum {
	SECOND_US = 1000000,
	CLOCK_START_S = 60,	      /* memcached's internal clock is its uptime plus this */
	SAME_FLUSH_US = 2 * SECOND_US /* tolerance, because servers count in whole seconds */
};

/* What a memcached has said about its flush_all. */
struct flush_facts {
	enum { FLUSH_UNKNOWN, FLUSH_ASKED, FLUSH_KNOWN, FLUSH_GIVEN, FLUSH_REFUSED } step;
	/* The server's latest flush time, past or future, on its internal clock; 0: no flush. */
	uint64_t oldest_s;
	uint64_t uptime_s, date_s;
	uint64_t known_us;    /* when it answered */
	uint64_t due_us;      /* when its pending flush is due; 0 if there is none */
	uint64_t told_left_s; /* the seconds left, as must_wait() last reported them */
};

struct flush_server {
	struct mover_flush *chore;
	struct mover_job *m;
	struct mover_node *node;
	struct flush_facts flush;
};

struct mover_flush {
	struct mover_job *m;
	uint64_t due_us; /* when the pool's delayed flush_all is due; 0 if there is none */
	struct flush_server servers[]; /* indexed by mover_node.index */
};

/* --- asking -------------------------------------------------------------------------------- */

static void on_settings(void *ctx, const struct server_answer *a)
{
	struct flush_facts *f = ctx;
	if (a->why == NULL && a->more) slice_number_after(a->bytes, "STAT oldest ", &f->oldest_s);
}

static void on_stats(void *ctx, const struct server_answer *a)
{
	struct flush_facts *f = ctx;
	if (a->why != NULL) {
		f->step = FLUSH_UNKNOWN;
	} else if (a->more) {
		slice_number_after(a->bytes, "STAT uptime ", &f->uptime_s);
		slice_number_after(a->bytes, "STAT time ", &f->date_s);
	} else {
		const uint64_t clock_s = f->uptime_s + CLOCK_START_S;
		if (f->oldest_s > clock_s && f->oldest_s <= UINT32_MAX)
			f->due_us = clock_now_us() + (f->oldest_s - clock_s) * SECOND_US;
		f->known_us = clock_now_us();
		f->step = FLUSH_KNOWN;
	}
}

static void ask(struct flush_server *n)
{
	n->flush = (struct flush_facts){ .step = FLUSH_ASKED };
	server_conn_ask(n->node->conn, SERVER_LINES, SLICE("stats settings\r\n"), on_settings,
			&n->flush);
	server_conn_ask(n->node->conn, SERVER_LINES, SLICE("stats\r\n"), on_stats, &n->flush);
}

/* True if the server's flush time is known. If not, this sends the query. */
static bool is_known(struct flush_server *n)
{
	if (n->flush.step == FLUSH_UNKNOWN && server_conn_up(n->node->conn)) ask(n);
	return n->flush.step >= FLUSH_KNOWN;
}

/* True if the job continues without this server, because the connection to the server has failed. A
 * job that moves keys (MOVER_MOVE) keeps skipping the server even after a reconnect, so that one
 * server cannot hold up the keys of the others. A job that only deletes stale keys skips the server
 * only while the connection is down. */
static bool is_left_out(const struct flush_server *n)
{
	return n->node->was_down && (n->m->kind == MOVER_MOVE || !server_conn_up(n->node->conn));
}

/* Ask the old servers when the pool's flush is due, and set c->due_us. Returns false while answers
 * are missing. A server that is down is skipped, because the others have the same flush. */
static bool find_flush(struct mover_flush *c)
{
	bool all_known = true;
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct flush_server *n = &c->servers[i];
		if (n->node->conn == NULL || !n->node->in[c->m->back] || n->node->lost) continue;
		if (!is_known(n)) all_known &= is_left_out(n);
		else if (n->flush.due_us > c->due_us) c->due_us = n->flush.due_us;
	}
	return all_known;
}

/* --- passing the flush on ------------------------------------------------------------------ */

/* The seconds until the pool's flush, rounded up. Returns 0 if no flush is pending. */
static uint64_t seconds_left(const struct mover_flush *c)
{
	const uint64_t now_us = clock_now_us();
	if (c->due_us <= now_us) return 0;
	return (c->due_us - now_us + SECOND_US - 1) / SECOND_US;
}

static bool must_wait(struct flush_server *n, const char *why)
{
	const uint64_t left_s = seconds_left(n->chore);
	if (left_s > 0 && left_s != n->flush.told_left_s)
		mover_error(n->node,
			    "the change waits %llu s for a delayed flush_all, as this server %s",
			    (unsigned long long)left_s, why);
	n->flush.told_left_s = left_s;
	return left_s > 0;
}

static void on_given(void *ctx, const struct server_answer *a)
{
	struct flush_server *n = ctx;
	if (a->why != NULL) {
		n->flush.step = FLUSH_UNKNOWN;
	} else if (slice_eq(a->bytes, SLICE("OK\r\n"))) {
		n->flush.step = FLUSH_GIVEN;
		log_notice("%s has got the pool's delayed flush_all, which is due in %llu s",
			   n->node->name, (unsigned long long)seconds_left(n->chore));
	} else {
		n->flush.step = FLUSH_REFUSED;
	}
}

/* Send the pool's delayed flush to this server. `flush_all N` takes effect after N - 1 seconds, so
 * add one second to the delay. The flush also invalidates the items that are written during the
 * second in which it takes effect. So a key is flushed even if the job reads it from its old server
 * just before the flush, and writes it to this server just after the flush. */
static void give(struct flush_server *n)
{
	char request[48];
	const uint64_t date_s = n->flush.date_s + (clock_now_us() - n->flush.known_us) / SECOND_US;
	snprintf(request, sizeof(request), "flush_all %d\r\n",
		 mc_exptime_of(seconds_left(n->chore) + 1, date_s));
	n->flush.step = FLUSH_ASKED;
	server_conn_ask(n->node->conn, SERVER_META, slice_of(request), on_given, n);
}

static bool has_flush(const struct flush_server *n)
{
	const uint64_t own_us = n->flush.due_us, due_us = n->chore->due_us;
	return n->flush.step == FLUSH_GIVEN ||
	       (own_us + SAME_FLUSH_US >= due_us && own_us <= due_us + SAME_FLUSH_US);
}

/* Make sure that this target has the pool's flush. Returns true once keys may move there. */
static bool target_turn(struct flush_server *n)
{
	if (!is_known(n)) return n->m->kind == MOVER_MOVE && is_left_out(n);
	if (has_flush(n)) return true;
	/* By the time keys move, an earlier job has already sent the flush to all targets. A target
	 * can have lost that flush only by restarting, and a restarted server reports no flush time
	 * at all. So a target that reports any flush time needs nothing more. */
	if (n->m->kind == MOVER_MOVE && n->flush.oldest_s != 0) return true;
	/* A delayed flush would revive the items of this server's earlier flush. The job deletes
	 * such items only on a server that joins. For a server that is already in the ring, wait
	 * until the pool's flush is over instead. */
	const bool was_flushed = n->flush.oldest_s != 0 && n->flush.due_us == 0;
	if (n->flush.step == FLUSH_REFUSED) must_wait(n, "refuses it");
	else if (was_flushed && n->node->in[n->m->back])
		must_wait(n, "had an earlier flush, which a delayed one would undo");
	else if (server_conn_up(n->node->conn)) give(n);
	return false;
}

/* --- cancelling ---------------------------------------------------------------------------- */

static void on_cancelled(void *ctx, const struct server_answer *a)
{
	struct flush_server *n = ctx;
	const struct slice text = slice_trim_newline(a->bytes);
	if (a->why != NULL) {
		n->flush.step = FLUSH_UNKNOWN;
	} else if (slice_eq(text, SLICE("OK"))) {
		n->flush.step = FLUSH_KNOWN;
		n->flush.due_us = 0;
		log_notice("%s had a delayed flush_all that the pool does not have; the "
			   "coordinator has cancelled it with an immediate flush",
			   n->node->name);
	} else {
		mover_fail(n->m, n->node,
			   "it has a delayed flush_all that the pool does not have: restart it "
			   "(flush_all: %.*s)",
			   (int)text.n, text.p);
	}
}

/* Cancel a pending flush of `n` by sending an immediate flush. True once no flush is pending. No
 * data is lost: `n` is not in the ring yet, so the job deletes its keys anyway. */
static bool cancel_turn(struct flush_server *n)
{
	if (!is_known(n)) return false;
	if (n->flush.step != FLUSH_KNOWN || n->flush.due_us == 0) return true;
	if (!server_conn_up(n->node->conn)) return false;
	n->flush.step = FLUSH_ASKED;
	server_conn_ask(n->node->conn, SERVER_META, SLICE("flush_all\r\n"), on_cancelled, n);
	return false;
}

/* --- the job ------------------------------------------------------------------------------- */

enum chore_result mover_flush_turn(struct mover_flush *c)
{
	if (!find_flush(c)) return CHORE_RUNS;
	const bool is_to_come = seconds_left(c) > 0;
	if (is_to_come) mover_nodes_find_handovers(c->m);
	bool is_done = true;
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct flush_server *n = &c->servers[i];
		if (n->node->conn == NULL || n->node->lost || !n->node->in[!c->m->back]) continue;
		const bool joins = !n->node->in[c->m->back];
		if (is_to_come && (joins || n->node->takes_keys)) is_done &= target_turn(n);
		else if (joins && c->m->kind == MOVER_SCRUB_TARGETS) is_done &= cancel_turn(n);
	}
	return chore_result_of(c->m, is_done);
}

bool mover_flush_may_empty(struct mover_flush *c, const struct mover_node *node)
{
	return !must_wait(&c->servers[node->index], "has to be flushed");
}

bool mover_flush_holds_up(const struct mover_flush *c, const struct mover_node *node)
{
	return c->servers[node->index].flush.told_left_s > 0;
}

struct mover_flush *mover_flush_new(struct mover_job *m)
{
	return CHORE_NEW(struct mover_flush, m);
}

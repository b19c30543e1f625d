#include "agent/move/mover_mc_flush.h"

#include <stdio.h>

#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/proto/memcached/codec_mc_edit.h"

enum {
	SECOND_US = 1000000,
	CLOCK_START_S = 60,	      /* memcached's own clock shows this at an uptime of 0 */
	SAME_FLUSH_US = 2 * SECOND_US /* each server counts in whole seconds                */
};

/* --- asking -------------------------------------------------------------------------------- */

static void read_stat(struct slice line, const char *start, uint64_t *out)
{
	const size_t n = strlen(start);
	line = slice_trim_newline(line);
	if (slice_begins(line, slice_of(start)))
		slice_number((struct slice){ line.p + n, line.n - n }, out);
}

static void on_settings(void *ctx, const struct server_answer *a)
{
	struct mover_flush *f = ctx;
	if (a->why == NULL && a->more) read_stat(a->bytes, "STAT oldest ", &f->oldest_s);
}

static void on_stats(void *ctx, const struct server_answer *a)
{
	struct mover_flush *f = ctx;
	if (a->why != NULL) {
		f->step = FLUSH_UNKNOWN;
	} else if (a->more) {
		read_stat(a->bytes, "STAT uptime ", &f->uptime_s);
		read_stat(a->bytes, "STAT time ", &f->date_s);
	} else {
		const uint64_t clock_s = f->uptime_s + CLOCK_START_S;
		if (f->oldest_s > clock_s && f->oldest_s <= UINT32_MAX)
			f->due_us = clock_now_us() + (f->oldest_s - clock_s) * SECOND_US;
		f->known_us = clock_now_us();
		f->step = FLUSH_KNOWN;
	}
}

static void ask(struct mover_node *n)
{
	n->flush = (struct mover_flush){ .step = FLUSH_ASKED };
	server_conn_ask(n->conn, SERVER_LINES, SLICE("stats settings\r\n"), on_settings, &n->flush);
	server_conn_ask(n->conn, SERVER_LINES, SLICE("stats\r\n"), on_stats, &n->flush);
}

/* Asks if necessary. */
static bool is_known(struct mover_node *n)
{
	if (n->flush.step == FLUSH_UNKNOWN && server_conn_up(n->conn)) ask(n);
	return n->flush.step >= FLUSH_KNOWN;
}

/* While keys move, a server that has failed must not hold up the keys of the others. */
static bool is_left_out(const struct mover_node *n)
{
	return n->was_down && (n->m->kind == MOVER_MOVE || !server_conn_up(n->conn));
}

/* Sets m->flush_due_us. A server that is down does not count: it has no other flush than the rest,
 * and the job does not need it. */
static bool find_flush(struct mover *m)
{
	bool all_known = true;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (n->conn == NULL || !n->in[m->back] || n->lost) continue;
		if (!is_known(n)) all_known &= is_left_out(n);
		else if (n->flush.due_us > m->flush_due_us) m->flush_due_us = n->flush.due_us;
	}
	return all_known;
}

/* --- giving -------------------------------------------------------------------------------- */

/* Rounded up; 0: the flush is over. */
static uint64_t seconds_left(const struct mover *m)
{
	const uint64_t now_us = clock_now_us();
	if (m->flush_due_us <= now_us) return 0;
	return (m->flush_due_us - now_us + SECOND_US - 1) / SECOND_US;
}

bool mover_flush_must_wait(struct mover_node *n, const char *why)
{
	const uint64_t left_s = seconds_left(n->m);
	if (left_s > 0 && left_s != n->flush.told_left_s)
		mover_error(n, "the change waits %llu s for a delayed flush_all, as this server %s",
			    (unsigned long long)left_s, why);
	n->flush.told_left_s = left_s;
	return left_s > 0;
}

static void on_given(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (a->why != NULL) {
		n->flush.step = FLUSH_UNKNOWN;
	} else if (slice_eq(a->bytes, SLICE("OK\r\n"))) {
		n->flush.step = FLUSH_GIVEN;
		log_notice("%s has got the pool's delayed flush_all, which is due in %llu s",
			   n->name, (unsigned long long)seconds_left(n->m));
	} else {
		n->flush.step = FLUSH_REFUSED;
	}
}

/* memcached flushes a second before the delay is over, and also drops what it gets in that second.
 * So a key that is on its way at that moment does not survive. */
static void give(struct mover_node *n)
{
	char request[48];
	const uint64_t date_s = n->flush.date_s + (clock_now_us() - n->flush.known_us) / SECOND_US;
	snprintf(request, sizeof(request), "flush_all %d\r\n",
		 mc_exptime_of(seconds_left(n->m) + 1, date_s));
	n->flush.step = FLUSH_ASKED;
	server_conn_ask(n->conn, SERVER_META, slice_of(request), on_given, n);
}

static bool has_flush(const struct mover_node *n)
{
	const uint64_t own_us = n->flush.due_us, due_us = n->m->flush_due_us;
	return n->flush.step == FLUSH_GIVEN ||
	       (own_us + SAME_FLUSH_US >= due_us && own_us <= due_us + SAME_FLUSH_US);
}

/* True: keys may move there. */
static bool target_turn(struct mover_node *n)
{
	if (!is_known(n)) return n->m->kind == MOVER_MOVE && is_left_out(n);
	if (has_flush(n)) return true;
	/* While keys move, only a server that has had no flush since its start can lack the pool's.
	 */
	if (n->m->kind == MOVER_MOVE && n->flush.oldest_s != 0) return true;
	/* No job deletes the flushed items of keys that a server keeps. */
	const bool was_flushed = n->flush.oldest_s != 0 && n->flush.due_us == 0;
	if (n->flush.step == FLUSH_REFUSED) mover_flush_must_wait(n, "refuses it");
	else if (was_flushed && n->in[n->m->back]) mover_flush_must_wait(n, "was emptied since");
	else if (server_conn_up(n->conn)) give(n);
	return false;
}

/* --- cancelling ---------------------------------------------------------------------------- */

static void on_cancelled(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	const struct slice text = slice_trim_newline(a->bytes);
	if (a->why != NULL) {
		n->flush.step = FLUSH_UNKNOWN;
	} else if (slice_eq(text, SLICE("OK"))) {
		n->flush.step = FLUSH_KNOWN;
		n->flush.due_us = 0;
		log_notice("%s had a delayed flush_all that the pool lacks: it was emptied",
			   n->name);
	} else {
		mover_fail(
		    n->m, n,
		    "it has a delayed flush_all that the pool lacks: restart it (flush_all: %.*s)",
		    (int)text.n, text.p);
	}
}

/* True: no flush is to come at `n`. It is not in the ring yet, so the job deletes its keys anyway.
 */
static bool cancel_turn(struct mover_node *n)
{
	if (!is_known(n)) return false;
	if (n->flush.step != FLUSH_KNOWN || n->flush.due_us == 0) return true;
	if (!server_conn_up(n->conn)) return false;
	n->flush.step = FLUSH_ASKED;
	server_conn_ask(n->conn, SERVER_META, SLICE("flush_all\r\n"), on_cancelled, n);
	return false;
}

/* --- the job ------------------------------------------------------------------------------- */

bool mover_flush_turn(struct mover *m)
{
	if (!find_flush(m)) return false;
	const bool is_to_come = seconds_left(m) > 0;
	if (is_to_come) mover_nodes_find_handovers(m);
	bool is_done = true;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (n->conn == NULL || n->lost || !n->in[!m->back]) continue;
		const bool joins = !n->in[m->back];
		if (is_to_come && (joins || n->takes_keys)) is_done &= target_turn(n);
		else if (joins && m->kind == MOVER_SCRUB_TARGETS) is_done &= cancel_turn(n);
	}
	return is_done;
}

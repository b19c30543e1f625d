#include "agent/move/mover_eta.h"

#include <math.h>

#include "agent/move/mover_latency.h"
#include "common/base/clock.h"

/* Each second counts this much less than the one after it. */
static const double memory = 0.85;
/* A SCAN takes this much longer than the fastest one did, on average. */
static const double scan_spread = 2;
/* memcached lists and deletes an old copy in about this time, or in half the time of its move. */
static const double sweep_key_s = 15e-6;

void mover_eta_note(struct mover *m, double seconds)
{
	struct mover_speed *s = &m->speed;
	const uint64_t ended = m->tally.ended - s->ended_before;
	s->ended_before = m->tally.ended;
	if (m->paused || m->stage != STAGE_KEYS) return;
	s->keys = s->keys * memory + (double)ended;
	s->seconds = s->seconds * memory + seconds;
}

void mover_eta_forget(struct mover *m)
{
	m->speed = (struct mover_speed){ .ended_before = m->tally.ended };
}

/* Negative: not known yet. */
static double keys_left(const struct mover_node *n)
{
	const double waiting = (double)spool_waiting(&n->spool) + n->busy_count;
	if (n->scan == SCAN_START && n->total == 0) return -1;
	if (n->scan != SCAN_ASKED || n->total <= n->pass_listed) return waiting;
	if (n->pass_listed == 0) return -1;
	return waiting +
	       (double)(n->total - n->pass_listed) * (double)n->pass_found / (double)n->pass_listed;
}

/* How many times longer the job takes at this server than at full speed. */
static double slowdown(const struct mover_node *n)
{
	if (!mover_node_is_shared(n, clock_now_us())) return 1;
	return 100.0 / share_percent(&n->latency.share);
}

/* Redis: to scan `keys` of this server, at most `keys_per_s` (0: no limit). */
static double scan_seconds(const struct mover_node *n, double keys, double keys_per_s)
{
	const double seconds = keys * n->fastest_scan_s * scan_spread * slowdown(n);
	return keys_per_s > 0 ? fmax(seconds, keys / keys_per_s) : seconds;
}

/* A store's source deletes the copies that it has kept. */
static double drop_seconds(const struct mover_node *n)
{
	if (!n->m->storage || n->m->kind != MOVER_MOVE || n->save > DROP_SCAN) return 0;
	const double keys = fmax(0, (double)n->total - (double)n->drop_scanned);
	return scan_seconds(n, keys, mover_node_pace(n) * MOVER_DROP_PER_KEY);
}

/* The job after a move: the sweep of a cache. */
static double next_job_seconds(const struct mover_node *n, double left, double keys_per_s)
{
	const struct mover *m = n->m;
	const double limit = m->limits.next_keys_per_s;
	if (m->storage) return 0;
	if (m->protocol == PROTOCOL_REDIS)
		return scan_seconds(n, (double)n->total, limit * MOVER_SCAN_PER_KEY);
	const double all = (double)m->tally.ended + left;
	const double own = n->pass_listed > 0
			       ? (double)n->total * (double)n->pass_found / (double)n->pass_listed
			       : 0;
	const double seconds = all * fmin(sweep_key_s * slowdown(n), 0.5 / keys_per_s);
	return fmax(fmax(seconds, limit > 0 ? own / limit : 0), MOVER_LEASE_S);
}

struct mover_eta mover_eta(const struct mover *m)
{
	struct mover_eta eta = { 0, -1, -1 };
	double move_s = 0, drop_s = 0, next_s = 0;
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		const double left = keys_left(n);
		if (left < 0) return (struct mover_eta){ -1, -1, -1 };
		eta.keys += left;
		/* A limit is for each server, so the one with most keys ends last. */
		if (left > 0) move_s = fmax(move_s, left / mover_node_pace(n));
	}
	if (m->speed.keys <= 0) return eta;
	const double keys_per_s = m->speed.keys / m->speed.seconds;
	for (uint32_t i = 0; i < m->node_count; i++) {
		if (m->nodes[i].scan == SCAN_OFF) continue;
		drop_s = fmax(drop_s, drop_seconds(&m->nodes[i]));
		next_s = fmax(next_s, next_job_seconds(&m->nodes[i], eta.keys, keys_per_s));
	}
	eta.job_s = fmax(move_s, eta.keys / keys_per_s) + drop_s;
	if (m->kind == MOVER_MOVE) eta.change_s = eta.job_s + next_s;
	return eta;
}

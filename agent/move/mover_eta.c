#include "agent/move/mover_eta.h"

#include <math.h>

#include "agent/move/mover_state.h"
#include "agent/move/servers/latency.h"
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
	const uint64_t ended = m->job.tally.ended - s->ended_before;
	s->ended_before = m->job.tally.ended;
	if (m->job.paused || m->stage != STAGE_KEYS) return;
	s->keys = s->keys * memory + (double)ended;
	s->seconds = s->seconds * memory + seconds;
}

void mover_eta_forget(struct mover *m)
{
	m->speed = (struct mover_speed){ .ended_before = m->job.tally.ended };
}

/* How many times longer the job takes at this server than at full speed. */
static double slowdown(const struct mover_node *n)
{
	if (!mover_node_is_shared(n, clock_now_us())) return 1;
	return 100.0 / share_percent(&n->latency.share);
}

/* Redis: to scan `keys` of this server, at most `keys_per_s` (0: no limit). */
static double scan_seconds(const struct mover *m, const struct mover_node *n, double keys,
			   double keys_per_s)
{
	const double seconds =
	    keys * pipeline_progress(m->pipeline, n).fastest_scan_s * scan_spread * slowdown(n);
	return keys_per_s > 0 ? fmax(seconds, keys / keys_per_s) : seconds;
}

/* A store's source deletes the copies that it has kept. */
static double drop_seconds(const struct mover *m, const struct mover_node *n)
{
	if (!m->job.storage || m->job.kind != MOVER_MOVE) return 0;
	const double keys =
	    mover_dropping_keys_left(m->dropping, n, pipeline_progress(m->pipeline, n).total);
	return scan_seconds(m, n, keys, mover_node_pace(n) * MOVER_DROP_PER_KEY);
}

/* The job after a move: the sweep of a cache. */
static double next_job_seconds(const struct mover *m, const struct mover_node *n, double left,
			       double keys_per_s)
{
	const struct pipeline_progress p = pipeline_progress(m->pipeline, n);
	const double limit = m->job.limits.next_keys_per_s;
	if (m->job.storage) return 0;
	if (m->job.protocol == PROTOCOL_REDIS)
		return scan_seconds(m, n, (double)p.total, limit * MOVER_SCAN_PER_KEY);
	const double all = (double)m->job.tally.ended + left;
	const double seconds = all * fmin(sweep_key_s * slowdown(n), 0.5 / keys_per_s);
	return fmax(fmax(seconds, limit > 0 ? p.found / limit : 0), MOVER_LEASE_S);
}

struct mover_eta mover_eta(const struct mover *m)
{
	struct mover_eta eta = { 0, -1, -1 };
	double move_s = 0, drop_s = 0, next_s = 0;
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		const struct mover_node *n = &m->job.nodes[i];
		const double left = pipeline_progress(m->pipeline, n).pass_left;
		if (left < 0) return (struct mover_eta){ -1, -1, -1 };
		eta.keys += left;
		/* A limit is for each server, so the one with most keys ends last. */
		if (left > 0) move_s = fmax(move_s, left / mover_node_pace(n));
	}
	if (m->speed.keys <= 0) return eta;
	const double keys_per_s = m->speed.keys / m->speed.seconds;
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		if (!m->job.nodes[i].is_scanned) continue;
		drop_s = fmax(drop_s, drop_seconds(m, &m->job.nodes[i]));
		next_s = fmax(next_s, next_job_seconds(m, &m->job.nodes[i], eta.keys, keys_per_s));
	}
	eta.job_s = fmax(move_s, eta.keys / keys_per_s) + drop_s;
	if (m->job.kind == MOVER_MOVE) eta.change_s = eta.job_s + next_s;
	return eta;
}

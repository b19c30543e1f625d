/* mover_left.c - how many keys a job has left undone. */
#include "agent/move/mover_left.h"

#include "agent/move/mover_impl.h"
#include "agent/move/mover_nodes.h"

/* Which part of this server's keys moves, by a sample of the rings: 0..1. */
static double moving_part(const struct mover_node *n)
{
	uint32_t owned = 0, moving = 0;
	for (uint32_t i = 0; i < RING_SAMPLES; i++) {
		struct mover_node *src, *dst;
		const struct slice key = { (const char *)&i, sizeof(i) };
		const bool moves = mover_key_moves(n->m, key, &src, &dst);
		owned += src == n;
		moving += src == n && moves;
	}
	return owned > 0 ? (double)moving / owned : 0;
}

/* The keys of this pass that wait or have failed, and those that later passes will find. */
static double left_by_pass(const struct mover_node *n)
{
	const struct mover_spool *s = &n->spool;
	const double wanted = (double)n->pass_wanted;
	double unlisted = 0;
	if (n->scan == SCAN_ASKED && n->total > n->pass_listed)
		unlisted = wanted * (double)(n->total - n->pass_listed) / (double)n->pass_listed;
	const double from_this_range = 1 - (double)s->lo / (double)UINT64_MAX;
	const double after_this_range = 1 - (double)s->hi / (double)UINT64_MAX;
	return (double)(spool_waiting(s) + n->busy_count + n->pass_failed + n->round_big) +
	       unlisted * from_this_range + wanted * after_this_range;
}

void mover_node_estimate(struct mover_node *n)
{
	const bool listed = n->scan == SCAN_LISTED;
	if (n->m->kind != MOVER_MOVE) return;
	if (n->no_list) {
		if (!n->left_counted) n->left = (uint64_t)((double)n->total * moving_part(n));
		n->left_known = n->left_counted = true;
		return;
	}
	if (!listed && (n->scan != SCAN_ASKED || n->pass_listed == 0)) return;
	const uint64_t left = (uint64_t)left_by_pass(n);
	/* memcached keeps what was moved, so a pass that is repeated lists those keys again. */
	if (!n->left_counted || (listed && left < n->left)) n->left = left;
	n->left_known = true;
	n->left_counted |= listed;
}

/* left.c - estimates how many keys of one server still have to be moved or deleted.
 *
 * A "pass" is one listing of the server's keys. Each pass handles only the keys whose hashes are in
 * one range, and puts those keys into a queue, the "spool". The range is as wide as the spool's
 * size allows. A "round" is a series of passes that together cover all hashes. */
#include "agent/move/keys/left.h"

/* The fraction (0..1) of this server's keys that moves, estimated by sampling the rings. */
static double moving_part(const struct key_server *n)
{
	uint32_t owned = 0, moving = 0;
	for (uint32_t i = 0; i < RING_SAMPLES; i++) {
		struct key_server *src, *dst;
		const struct slice key = { (const char *)&i, sizeof(i) };
		const bool moves = key_finds_servers(n, key, &src, &dst);
		owned += src == n;
		moving += src == n && moves;
	}
	return owned > 0 ? (double)moving / owned : 0;
}

/* Estimate how many keys are left. From this pass, count the keys that are queued, are in flight,
 * have failed, or are not listed yet. Then add the keys that later passes will find. */
static double left_by_pass(const struct key_server *n)
{
	const struct mover_spool *s = &n->spool;
	const double wanted = (double)n->pass.wanted;
	double unlisted = 0;
	if (n->scan == SCAN_ASKED && n->total > n->pass.listed)
		unlisted = wanted * (double)(n->total - n->pass.listed) / (double)n->pass.listed;
	const double from_this_range = 1 - (double)s->lo / (double)UINT64_MAX;
	const double after_this_range = 1 - (double)s->hi / (double)UINT64_MAX;
	return (double)(spool_waiting(s) + n->busy_count + n->pass.failed + n->round.big) +
	       unlisted * from_this_range + wanted * after_this_range;
}

void mover_node_estimate(struct key_server *n)
{
	const bool listed = n->scan == SCAN_LISTED;
	if (n->m->kind != MOVER_MOVE) return;
	if (n->no_list) {
		if (!n->left_counted) n->left = (uint64_t)((double)n->total * moving_part(n));
		n->left_known = n->left_counted = true;
		return;
	}
	if (!listed && (n->scan != SCAN_ASKED || n->pass.listed == 0)) return;
	const uint64_t left = (uint64_t)left_by_pass(n);
	/* A memcached source keeps the keys that have moved, so a repeated pass lists them again.
	 * Those keys must not raise the estimate. */
	if (!n->left_counted || (listed && left < n->left)) n->left = left;
	n->left_known = true;
	n->left_counted |= listed;
}

double mover_node_share(const struct key_server *n)
{
	const struct mover_spool *s = &n->spool;
	if (n->scan == SCAN_DONE || n->rounds > 0) return 1;
	double waits = (double)(spool_waiting(s) + n->busy_count), keys = (double)n->pass.found,
	       part = 0;
	if (n->scan == SCAN_ASKED && n->total > n->pass.listed && n->pass.listed > 0) {
		double unlisted =
		    keys * (double)(n->total - n->pass.listed) / (double)n->pass.listed;
		waits += unlisted;
		keys += unlisted;
	}
	if (n->scan == SCAN_ASKED || n->scan == SCAN_LISTED)
		part = keys > waits ? 1 - waits / keys : 0;
	/* The hashes below s->lo are done. This pass has done `part` of the range from s->lo to
	 * s->hi. */
	return ((double)s->lo + part * (double)(s->hi - s->lo)) / (double)UINT64_MAX;
}

double mover_node_keys_left(const struct key_server *n)
{
	const double waiting = (double)spool_waiting(&n->spool) + n->busy_count;
	if (n->scan == SCAN_START && n->total == 0) return -1;
	if (n->scan != SCAN_ASKED || n->total <= n->pass.listed) return waiting;
	if (n->pass.listed == 0) return -1;
	return waiting +
	       (double)(n->total - n->pass.listed) * (double)n->pass.found / (double)n->pass.listed;
}

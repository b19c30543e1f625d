/* mover_mc_flush.h - a `flush_all` whose delay is not over reaches the servers that get keys.
 *
 * Otherwise the keys that move would outlive it. Proxies refuse a delay while the ring changes,
 * so the old servers know every flush that can count.
 *
 * memcached keeps one flush, and deletes its items lazily. So a delayed flush brings back the items
 * of an earlier one, and a flush without delay cancels a delayed one. A new server gets the flush
 * before its old copies are deleted. Where a flush could bring back old values, the job waits until
 * the delay is over.
 *
 * A server that joins may have a flush that the pool lacks, as from a change that was aborted. That
 * flush is cancelled. A target that restarts while keys move gets the pool's flush again.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_MC_FLUSH_H
#define TWINRING_AGENT_MOVE_MOVER_MC_FLUSH_H

#include "agent/move/mover_impl.h"

/* STAGE_SET_UP; true: done. */
bool mover_flush_turn(struct mover *m);

/* True if a delayed flush is still to come. The job's report then says that `n` waits for it, and
 * `why`. */
bool mover_flush_must_wait(struct mover_node *n, const char *why);

#endif

/* walker.h - takes a pool through its transition from one ring to the next, step by step.
 *
 * In each pass it gathers the facts, asks transition.h what to do, and publishes at most one step,
 * by one compare-and-set of the state. All that decides is in the tree. What is kept here between
 * passes (jobs under way, since when a step is acknowledged) a successor finds out again, only
 * later.
 *
 * For a pool that is not in transition it keeps the labels on its servers, and removes what the
 * last transition has left there: marks, and through sweeper.h old copies.
 *
 * Threads:   the agent's loop.
 * Ownership: what is returned stays here, but for new references.
 * Errors:    a job that fails is tried again; walker_describe() says what the transition waits for.
 */
#ifndef TWINRING_AGENT_COORDINATE_WALKER_H
#define TWINRING_AGENT_COORDINATE_WALKER_H

#include <jansson.h>

#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"

struct walker *walker_new(void);
void walker_forget(struct managed_pool *mp);
/* Keep mp->primary_watch up to date: in each pass, before the other parts use it. */
void walker_watch_primaries(struct managed_pool *mp);
/* The pool was removed: its servers are not asked any more. */
void walker_stop_watching(struct managed_pool *mp);

/* Held keys are about to get other owners, so the jobs have to begin anew. Call it before the
 * ejector can release these keys. */
void walker_stop_for_held_keys(struct managed_pool *mp);
/* A pass of a pool in transition. The options in force are known. */
void walker_run(struct managed_pool *mp, const struct mirror_node *state,
		const struct barrier_result *b);
/* A pass of a pool that is not in transition. */
void walker_rest(struct managed_pool *mp, const struct mirror_node *state,
		 const struct barrier_result *b);
/* Append to the array `out` what keeps an unfinished sweep from going on. */
void walker_add_warnings(const struct managed_pool *mp, json_t *out);
/* `transition` of pools/P/status: a new reference. */
json_t *walker_describe(struct managed_pool *mp, const struct barrier_result *b);
/* The share of the moving keys that have been moved, 0..1; 1: no keys move. *stalled_us_out: since
 * when the transition has made no progress. */
double walker_progress(const struct managed_pool *mp, uint64_t *stalled_us_out);
/* "s0: ...": a server has a label that is not ours to replace, and an operator has to look; NULL:
 * none is known. */
const char *walker_label_conflict(const struct managed_pool *mp);
/* Who writes the labels of the pool's servers; NULL: nobody does now. */
const struct label_keeper *walker_labels(const struct managed_pool *mp);
/* A server gets its first replica by the step that is being written. Proxies that do not follow
 * that step are stopped. */
void walker_note_first_replica(struct managed_pool *mp);

#endif

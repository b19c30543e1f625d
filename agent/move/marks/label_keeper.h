/* label_keeper.h - keeps the labels of a pool that is not in transition up to date.
 *
 * Threads:   the loop's; nothing blocks. on_change comes from the loop, never from within a call.
 * Ownership: the plan is borrowed for the call.
 * Errors:    it tries again; label_keeper_conflict() says what needs an operator.
 */
#ifndef TWINRING_AGENT_MOVE_MARKS_LABEL_KEEPER_H
#define TWINRING_AGENT_MOVE_MARKS_LABEL_KEEPER_H

#include <jansson.h>

#include "agent/server/primary_watch.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

/* Sees to it that each server of a store says which ring is in force, for as long as the pool is
 * not in transition: a server that was away, or has lost its memory, gets its label when it is
 * back. Servers of caches have no labels. What old transitions have left is deleted, once. */

struct label_keeper;

struct label_keeper_plan {
	const struct pool_spec *ring;	/* in force                                            */
	const struct pool_spec *old;	/* the other ring of the last transition, whose servers
					 * may have marks, too; NULL: none is known            */
	const struct pool_state *state; /* not in transition                                   */
	bool store;			/* else a cache                                        */
	bool clean; /* all agents follow the state: marks of transitions are of no use any more */
	const json_t *former, *pools;	       /* see struct label_order */
	const struct primary_watch *primaries; /* may be NULL */
	/* An array: close all connections but those with these names, so that the other proxies
	 * read the label. NULL: close none. */
	const json_t *spared;
};

struct label_keeper *label_keeper_new(struct io_loop *l, void (*on_change)(void *ctx), void *ctx);
/* Is there anything to do? To be asked in each pass. */
bool label_keeper_is_due(const struct label_keeper *k, const struct label_keeper_plan *plan);
/* Do it. Only an agent that certainly leads may. */
void label_keeper_run(struct label_keeper *k, const struct label_keeper_plan *plan);
/* A server has a label that is not ours to replace: "s0: it belongs to ..."; NULL: none is known.
 */
const char *label_keeper_conflict(const struct label_keeper *k);
/* True if the last run has found or written the label on every server of a store. */
bool label_keeper_has_labelled(const struct label_keeper *k);
/* True if the label of this ring epoch is written, and the connections of `spared` alone are left.
 */
bool label_keeper_has_closed(const struct label_keeper *k, uint64_t ring_epoch);
/* Sets *k to NULL; NULL is a no-op. */
void label_keeper_free(struct label_keeper **k);

#endif

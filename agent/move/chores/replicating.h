/* replicating.h - waits until each Redis server of a job has replicated all its writes to a
 * replica. A job is one run of the mover, the part of the coordinator that moves keys during a ring
 * change.
 *
 * A key that has moved is deleted from its old server. Without this wait, a replica of that server
 * could miss the delete. If the replica were then promoted, the key would reappear.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a wait is repeated until it succeeds.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_REPLICATING_H
#define TWINRING_AGENT_MOVE_CHORES_REPLICATING_H

#include "agent/move/chores/chore.h"

struct mover_replicating;

/* The caller frees the result with free(). */
struct mover_replicating *mover_replicating_new(struct mover_job *m);
/* Begin the wait. Returns false if no server has replicas, so that there is nothing to wait for. */
bool mover_replicating_begin(struct mover_replicating *c);
enum chore_result mover_replicating_turn(struct mover_replicating *c, uint64_t now_us);

struct replicating_progress {
	bool is_due;	 /* the server's replica has not confirmed yet */
	bool is_asked;	 /* a request is in flight */
	bool has_failed; /* the last wait has failed */
};

struct replicating_progress mover_replicating_progress(const struct mover_replicating *c,
						       const struct mover_node *node);

#endif

/* copying.h - waits until a replica of each server has all its writes.
 *
 * Otherwise a promotion could bring back keys that the job or a proxy has deleted from a source.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a wait is repeated until it succeeds.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_COPYING_H
#define TWINRING_AGENT_MOVE_CHORES_COPYING_H

#include "agent/move/chores/chore.h"

struct mover_copying;

/* The caller frees the result with free(). */
struct mover_copying *mover_copying_new(struct mover_job *m);
/* False: no server has replicas, so there is nothing to wait for. */
bool mover_copying_begin(struct mover_copying *c);
enum chore_result mover_copying_turn(struct mover_copying *c, uint64_t now_us);

struct copying_progress {
	bool is_due;	 /* the server's replica has not confirmed yet */
	bool is_asked;	 /* a request is in flight */
	bool has_failed; /* the last wait has failed */
};

struct copying_progress mover_copying_progress(const struct mover_copying *c,
					       const struct mover_node *node);

#endif

/* saving.h - Redis servers write to disk what the job has done there.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a snapshot that fails is tried again. A restart of a target ends the job.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_SAVING_H
#define TWINRING_AGENT_MOVE_CHORES_SAVING_H

#include "agent/move/chores/chore.h"

enum saving_task {
	SAVING_IMPORTS, /* the first task; in a move only a server that has got keys saves */
	SAVING_NOTHING,
	SAVING_ALL,
	SAVING_ANEW, /* as SAVING_ALL; and a server without save points replaces its snapshot */
};

enum saving_scope { SAVING_AT_TARGETS, SAVING_EVERYWHERE };

struct mover_saving;

/* For free(). */
struct mover_saving *mover_saving_new(struct mover_job *m);
/* Gives a server its next task. */
void mover_saving_begin(struct mover_saving *c, const struct mover_node *node,
			enum saving_task task);
/* Done: each server has done its task. */
enum chore_result mover_saving_turn(struct mover_saving *c, enum saving_scope scope,
				    uint64_t now_us);
/* If another process of a store's target has taken the mark, the keys that it got may be lost, and
 * the job fails. A mark of an earlier release names no process: then the present one is noted. */
void mover_saving_on_identified(struct mover_saving *c, const struct mover_node *node);
void mover_saving_on_down(struct mover_saving *c, const struct mover_node *node);

struct saving_progress {
	bool is_asked;	 /* a request to the server is under way */
	bool is_refused; /* it cannot be told to save */
};

struct saving_progress mover_saving_progress(const struct mover_saving *c,
					     const struct mover_node *node);
/* Has a snapshot failed since the tasks were given? */
bool mover_saving_has_trouble(const struct mover_saving *c);

#endif

/* chore.h - what all chores have in common. ../README.md says how to add a chore.
 *
 * Threads:   the event loop's thread.
 * Ownership: a chore borrows the job. Free it after mover_nodes_close().
 * Errors:    enum chore_result.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_CHORE_H
#define TWINRING_AGENT_MOVE_CHORES_CHORE_H

#include "agent/move/servers/import.h"
#include "agent/move/servers/nodes.h"
#include "agent/move/servers/outcome.h"
#include "common/base/memory.h"

enum chore_result {
	CHORE_RUNS, /* not done; call the chore again in the next turn */
	CHORE_DONE,
	CHORE_FAILED, /* the job has ended; m->outcome has the failure */
};

/* Allocates a chore's state. `type` must have a member `m`, and end with the array `servers[]`,
 * which gets one element for each node. Each element must have `chore`, `m` and `node`. All other
 * members are zeroed. */
#define CHORE_NEW(type, job)                                                                       \
	({                                                                                         \
		type *new = xcalloc(1, sizeof(*new) + (job)->node_count * sizeof(*new->servers));  \
		new->m = (job);                                                                    \
		for (uint32_t i = 0; i < (job)->node_count; i++)                                   \
			new->servers[i] = (__typeof__(*new->servers)){ .chore = new,               \
								       .m = (job),                 \
								       .node = &(job)->nodes[i] }; \
		new;                                                                               \
	})

static inline enum chore_result chore_result_of(const struct mover_job *m, bool is_done)
{
	return m->over ? CHORE_FAILED : is_done ? CHORE_DONE : CHORE_RUNS;
}

#endif

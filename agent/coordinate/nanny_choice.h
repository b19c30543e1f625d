/* nanny_choice.h - chooses the nannies, the agents that probe servers. If a live agent is
 * configured with `nanny: true`, this module chooses none.
 *
 * The coordinator stores its choice in the tree, in the node lock/nannies, where
 * health/nanny_duty.h reads it. The choice stays there when the coordinator changes.
 *
 * Threads:   the event loop's thread.
 * Ownership: begin with a zeroed struct; nanny_choice_forget() frees what it holds. The struct
 *            must outlive the store.
 * Errors:    after a failed write, the choice is made again.
 */
#ifndef TWINRING_AGENT_COORDINATE_NANNY_CHOICE_H
#define TWINRING_AGENT_COORDINATE_NANNY_CHOICE_H

#include "agent/coordinate/pool/managed_pool.h"

struct nanny_choice {
	struct coordination *c;
	/* tracks changes of the nodes that the last choice depends on */
	struct mirror_notes changes;
	uint64_t next_check_ms; /* the next check runs no earlier; monotonic clock */
	bool is_settled, is_writing;
};

/* Choose again if the agents have changed. Call it in each pass of the coordinator over its
 * pools. */
void nanny_choice_run(struct nanny_choice *n, struct coordination *c);
void nanny_choice_forget(struct nanny_choice *n);

#endif

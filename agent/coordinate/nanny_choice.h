/* nanny_choice.h - chooses the nannies, the agents that probe servers, while no live agent is
 * configured with `nanny: true`.
 *
 * The choice is stored in lock/nannies, where health/nanny_duty.h reads it. It outlives the
 * coordinator. The first choice is made only when no registered agent is too old to follow it.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct; nanny_choice_forget() frees what it holds. The struct
 *            must outlive the store.
 * Errors:    after a failed write, the choice is made again.
 */
#ifndef TWINRING_AGENT_COORDINATE_NANNY_CHOICE_H
#define TWINRING_AGENT_COORDINATE_NANNY_CHOICE_H

#include "agent/coordinate/pool/managed_pool.h"

struct nanny_choice {
	struct coordination *c;
	struct mirror_notes notes; /* the nodes that the last choice depends on */
	uint64_t next_look_ms;	   /* monotonic */
	bool is_settled, is_writing;
};

/* Call it in each pass. */
void nanny_choice_run(struct nanny_choice *n, struct coordination *c);
void nanny_choice_forget(struct nanny_choice *n);

#endif

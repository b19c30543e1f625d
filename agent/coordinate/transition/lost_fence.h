/* lost_fence.h - keeps proxies away from lost servers of a store that come back.
 *
 * Another server has the data of a lost one already, or an operator has given the data up. If the
 * lost server comes back, a proxy that does not follow would go on writing there, and those writes
 * would be lost. So for the whole transition we try to reach it: as soon as it answers, it gets the
 * label of this step, and its connections are closed.
 *
 * Threads:   the loop's; nothing blocks.
 * Ownership: what the plan points to must last until the next lost_fence_follow() or
 *            lost_fence_stop().
 * Errors:    a server that does not answer is asked again.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_LOST_FENCE_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_LOST_FENCE_H

#include "agent/move/marks/epoch_mark.h"
#include "agent/server/primary_watch.h"
#include "common/model/pool/pool_state.h"
#include "common/net/io.h"

struct lost_fence_plan {
	const struct pool_spec *ring;	       /* in force */
	const struct pool_state *state;	       /* in transition */
	const struct primary_watch *primaries; /* may be NULL */
	struct label_order order;
};

/* lost_fence.c alone uses the members. */
struct lost_fence {
	struct io_loop *loop;
	struct lost_fence_plan plan;
	struct epoch_mark *shut;
	struct io_timer again;
	uint64_t began_us;
	char about[80]; /* the step and the primaries for which it has begun; "": it is stopped */
	uint64_t told;	/* the epoch in which it was logged that a server is back */
};

void lost_fence_init(struct lost_fence *f, struct io_loop *l);
/* Call it in each pass while a store has lost servers. It begins anew with each step, and when a
 * primary has changed. */
void lost_fence_follow(struct lost_fence *f, const struct lost_fence_plan *plan);
void lost_fence_stop(struct lost_fence *f);

#endif

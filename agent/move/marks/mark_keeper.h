/* mark_keeper.h - rewrites the mark when a server of a Redis cache has evicted it.
 *
 * The mark is a key that names the transition's current step (epoch_mark.h). Proxies move no key
 * without it, so their requests wait for it. The keeper checks each server for the mark ten times a
 * second, whether or not a job runs.
 *
 * Threads:   the loop's; nothing blocks.
 * Ownership: the plan is copied.
 * Errors:    none; a server that fails is asked again.
 */
#ifndef TWINRING_AGENT_MOVE_MARKS_MARK_KEEPER_H
#define TWINRING_AGENT_MOVE_MARKS_MARK_KEEPER_H

#include "agent/server/primary_watch.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

struct mark_keeper_plan {
	const struct pool_spec *ring, *next;   /* with their ejected servers */
	const struct pool_state *state;	       /* in transition, with a mark */
	const struct primary_watch *primaries; /* may be NULL */
	bool (*may_write)(void *ctx);	       /* false: this agent may have lost leadership */
	void *ctx;
};

struct mark_keeper;

/* Call it in each pass of the coordinator. It creates *keeper, or recreates it if the step or a
 * primary has changed. */
void mark_keeper_follow(struct mark_keeper **keeper, struct io_loop *l,
			const struct mark_keeper_plan *plan);
/* Sets *keeper to NULL; does nothing for NULL. */
void mark_keeper_free(struct mark_keeper **keeper);

#endif

/* mark_keeper.h - writes a transition's mark again when a server of a Redis cache has evicted it.
 *
 * The mark is a key on each server that names the transition's current step (epoch_mark.h). While a
 * server's mark is missing, proxies cannot move keys on that server, and their clients' requests
 * have to wait. This module therefore checks each server for the mark ten times a second, even
 * while the coordinator is not moving keys.
 *
 * Threads:   the event loop's thread; nothing blocks.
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
	/* The old and the new ring, with ejected servers marked. */
	const struct pool_spec *ring, *next;
	const struct pool_state *state;	       /* must have a transition that has a mark */
	const struct primary_watch *primaries; /* may be NULL */
	/* returns false if this agent might have lost its role as coordinator */
	bool (*may_write)(void *ctx);
	void *ctx;
};

struct mark_keeper;

/* Call this each time the coordinator evaluates the pool. The first call creates *keeper. A later
 * call recreates it if the transition's step or a server's primary has changed. */
void mark_keeper_follow(struct mark_keeper **keeper, struct io_loop *l,
			const struct mark_keeper_plan *plan);
/* Free *keeper, which may be NULL, and set it to NULL. */
void mark_keeper_free(struct mark_keeper **keeper);

#endif

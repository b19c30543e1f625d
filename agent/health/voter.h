/* voter.h - connects this agent's health checker, the "nanny", to the tree. The voter tells the
 * nanny which servers to probe, and writes the nanny's votes.
 *
 * Threads:   the event loop's thread.
 * Ownership: the owner frees `nanny` with nanny_free(). All other parts are borrowed.
 * Errors:    a pool whose health settings are invalid is logged and not probed.
 */
#ifndef TWINRING_AGENT_HEALTH_VOTER_H
#define TWINRING_AGENT_HEALTH_VOTER_H

#include "agent/config/agent_config.h"
#include "agent/health/nanny.h"
#include "agent/notify/agent_metrics.h"
#include "agent/store/ephemeral.h"
#include "agent/store/mirror.h"

/* The owner sets the first five fields and leaves the others zero. */
struct voter {
	const struct agent_config *config;
	struct keeper *keeper;
	/* reads the health settings in pools/P/health; only the voter may use it */
	struct mirror *mirror;
	struct agent_metrics *metrics;
	/* the list to which the nanny adds server restarts (restarts.h) */
	json_t *restarts;
	struct nanny *nanny;	   /* NULL until voter_start() */
	char why_abstaining[200];  /* why the nanny abstains from voting; "" if it votes */
	bool is_fresh;		   /* the voter has not written lock/nanny/ID yet */
	bool knows_pools;	   /* the voter has read the health settings of all pools */
	struct topology *followed; /* the topology whose servers the nanny probes */
	/* Which version of each pool's health settings the nanny uses: {POOL: modification id}. */
	json_t *health_ids;
};

void voter_start(struct voter *voter, struct io_loop *loop);
/* Deletes lock/nanny/ID, withdraws the votes and frees the nanny. */
void voter_stop(struct voter *voter);
/* Writes lock/nanny/ID, the node that gives this agent a vote. */
void voter_register(struct voter *voter);
/* Makes the nanny probe the servers of `t` from now on. Call this again when the mirror changes.
 * Does nothing if `t` is NULL. */
void voter_follow(struct voter *voter, const struct topology *t);
/* Call it after the nanny has been freed. */
void voter_fini(struct voter *voter);

#endif

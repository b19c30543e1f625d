/* transition_status.h - tells operators where a transition is, and what it waits for.
 *
 * Threads:   the agent's loop.
 * Ownership: the facts are borrowed; the result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_STATUS_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_STATUS_H

#include <jansson.h>

#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"
#include "agent/coordinate/transition/jobs.h"

/* What the walker knows beyond the pool's state. */
struct transition_status_facts {
	const struct transition_choice *choice; /* of the last pass */
	const struct jobs *jobs;
	const char *restarted;	   /* which server was restarted; "": none was */
	const char *hold_obstacle; /* "SERVER: why" if a server made the last HOLD fail; else "" */
	const char *hold_silent;   /* the name of that server if it did not answer; else "" */
	json_t *has_data;	   /* lost servers whose new address has their data; NULL: none */
};

/* `transition` of pools/P/status, for a pool in transition. */
json_t *transition_status(const struct managed_pool *mp, const struct transition_status_facts *s,
			  const struct barrier_result *b);

#endif

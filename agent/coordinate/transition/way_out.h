/* way_out.h - lists the commands with which an operator can unblock a waiting transition.
 *
 * A command is listed only if it works in the transition's present phase and direction: forwards,
 * or backwards after an abort.
 *
 * A "lost" server is one that the transition has given up. The transition continues without it.
 *
 * Threads:   any; the function is pure.
 * Ownership: the facts are borrowed; the result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_WAY_OUT_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_WAY_OUT_H

#include <jansson.h>

#include "agent/coordinate/transition/transition.h"

struct way_out_facts {
	enum transition_wait wait;
	const struct state_transition *transition;
	const struct pool_spec *ring, *next;
	/* the pool as the spec in the tree describes it; NULL if the spec cannot be parsed */
	const struct pool_spec *wanted;
	const struct moving_spec *moving;
	/* a target that needs an in-sync replica before the move continues, or NULL */
	const char *unprotected;
	const char *agent; /* an agent that has not acknowledged the present step, or NULL */
	/* a server that does not answer, although the job needs it; NULL or "" if there is none */
	const char *silent;
	/* a server that blocks the job because it has no replica in sync; NULL: none */
	const char *lacks_replica;
	const char *has_index; /* a server whose search index blocks the job; NULL: none */
};

/* A list of sentences such as "to continue: twinringctl transition resume p". */
json_t *way_out_list(const struct way_out_facts *f);

#endif

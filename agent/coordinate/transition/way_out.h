/* way_out.h - the commands with which an operator can end the present wait of a transition.
 *
 * A command is named only if it works in this phase and in this direction.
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
	/* the pool as the spec in the tree wants it; NULL: the spec cannot be parsed */
	const struct pool_spec *wanted;
	const struct moving_spec *moving;
	const char *unprotected; /* a target for whose replica the mover waits; NULL: none */
	const char *agent;	 /* an agent that has not acknowledged the step; NULL: none */
	const char
	    *silent; /* a server that the job needs and that does not answer; NULL or "": none */
	/* a server that blocks the job because it has no replica in sync; NULL: none */
	const char *lacks_replica;
	const char *has_index; /* a server whose search index blocks the job; NULL: none */
};

/* A list of sentences such as "to continue: twinringctl transition resume p". */
json_t *way_out_list(const struct way_out_facts *f);

#endif

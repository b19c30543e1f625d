/* lost_notes.h - finds the servers that have missed deletes for good, in pools/P/gutter/S/A.
 *
 * A node proves such a loss if it says "lost", or if it has notes and its agent has had no session
 * for some seconds. That time lets an agent restart, or come back after an outage of the store. It
 * begins anew with each election, and so after each such outage. While the ring changes, the
 * coordinator does not wait that time.
 *
 * A node is deleted once its server is out of the ring, or was emptied in its place.
 *
 * Threads:   the agent's loop.
 * Ownership: begin with a zeroed struct, and end with lost_notes_forget().
 * Errors:    a node that cannot be deleted is found again in a later pass.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_LOST_NOTES_H
#define TWINRING_AGENT_COORDINATE_EJECT_LOST_NOTES_H

#include <jansson.h>

#include "agent/coordinate/pool/managed_pool.h"

struct lost_notes {
	json_t *silent_us; /* {AGENT: since when it has had no session; monotonic} */
	json_t *turns_us;  /* {SERVER: when its turn to be emptied began; monotonic} */
	json_t *found;	   /* {SERVER: {"why", "nodes": {PATH: version}}}, of this pass */
	/* {SERVER: {"nodes" that its emptying in place makes up for, "is_told"}} */
	json_t *emptied;
};

/* Read the nodes, and delete those that no longer matter. `flushes`: the pool's servers are emptied
 * before they return. False: some are not read yet. */
bool lost_notes_read(struct lost_notes *l, struct managed_pool *mp, const struct members *all,
		     bool flushes);
/* Why the server must be emptied; NULL: it need not. Good until the next pass. */
const char *lost_notes_why(const struct lost_notes *l, const char *server);
/* For such a server that cannot be ejected, as the last one cannot. Call it in each pass. */
void lost_notes_empty_in_place(struct lost_notes *l, struct managed_pool *mp,
			       const struct pool_member *m);
void lost_notes_forget(struct lost_notes *l);

#endif

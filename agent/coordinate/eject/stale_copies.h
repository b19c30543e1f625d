/* stale_copies.h - no key of an ejected server may go to a server that has a stale copy of it.
 *
 * Such copies are left when a sweep, which deletes them, was given up. They are also left when an
 * ejected server returns without a transition. That second case is common, but affects only the
 * keys of the servers that have returned. So any other server can still be ejected at once.
 * tests/model/ejection.pml has the rules.
 *
 * Threads:   the agent's loop. The pool's rings have been read.
 * Ownership: all is borrowed. `regained` is verdict_regained().
 * Errors:    see flushing.h.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_STALE_COPIES_H
#define TWINRING_AGENT_COORDINATE_EJECT_STALE_COPIES_H

#include "agent/coordinate/pool/managed_pool.h"

/* Record in the state `next` that this server returns, and that the servers which stood in for it
 * still have copies of its keys. */
void stale_copies_note_return(struct managed_pool *mp, const struct members *all, json_t *regained,
			      const char *server, struct pool_state *next);
/* May other servers take over the keys of this ejected server? Until then its keys are "held": no
 * other server gets them. With `empty`, the servers that have stale copies are flushed first, and
 * are removed from the unswept list in `next`. */
bool stale_copies_are_gone(struct managed_pool *mp, const struct members *all,
			   const json_t *regained, const char *server, bool empty,
			   struct pool_state *next);

#endif

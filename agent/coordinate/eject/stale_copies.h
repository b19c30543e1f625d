/* stale_copies.h - no key of an ejected server may go to a server that has a stale copy of it.
 *
 * Such copies are left by a sweep that was given up, and by a return without a transition. The
 * second kind is common, but concerns only the keys of the servers that have returned. So any other
 * server can still be ejected at once. tests/model/ejection.pml has the rules.
 *
 * Threads:   the agent's loop. The pool's rings have been read.
 * Ownership: all is borrowed. `regained` is verdict_regained().
 * Errors:    see flushing.h.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_STALE_COPIES_H
#define TWINRING_AGENT_COORDINATE_EJECT_STALE_COPIES_H

#include "agent/coordinate/pool/managed_pool.h"

/* Record that this server returns in `next`, and that the servers which took over its keys keep
 * their copies. */
void stale_copies_note_return(struct managed_pool *mp, const struct members *all, json_t *regained,
			      const char *server, struct pool_state *next);
/* May other servers take over the keys of this server, whose keys are held? With `empty`, servers
 * that have stale copies are flushed for that, and are no longer unswept in `next`. */
bool stale_copies_are_gone(struct managed_pool *mp, const struct members *all,
			   const json_t *regained, const char *server, bool empty,
			   struct pool_state *next);

#endif

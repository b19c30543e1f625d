/* stale_copies.h - makes sure that no key of an ejected server goes to a server that has a stale
 * copy of that key.
 *
 * A stale copy is a key that remains on its former server. A sweep scans a server's keys and
 * deletes such copies. Until then, the pool's state lists the server as "unswept". Stale copies
 * arise in two ways:
 * - A transition has ended without finishing its sweep.
 * - An ejected server has returned without a transition, and its keys remain on the servers that
 *   stood in for it.
 *
 * In the second case, which is common, the next ejection seldom has to wait for the sweep. Say
 * server A has returned, and server B is ejected next. Only A's keys have stale copies, so other
 * servers can take over B's keys at once. But if a transition is moving keys between A and B, the
 * ejection must wait. A moving key belongs to A in one ring and to B in the other. Server C may
 * have stored that key while it stood in for A, and would serve this stale copy when it stands in
 * for B. tests/model/ejection.pml has the rules.
 *
 * Threads:   the agent's loop. Call the functions only after the pool's rings have been read.
 * Ownership: all is borrowed. `regained`, from verdict_regained(), is the set of servers that have
 *            returned and left stale copies.
 * Errors:    see flushing.h.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_STALE_COPIES_H
#define TWINRING_AGENT_COORDINATE_EJECT_STALE_COPIES_H

#include "agent/coordinate/pool/managed_pool.h"

/* Record in the state `next` that this server returns, and that the servers which stood in for it
 * still have copies of its keys. */
void stale_copies_record_return(struct managed_pool *mp, const struct members *all,
				json_t *regained, const char *server, struct pool_state *next);
/* Returns true if other servers may take over the keys of `server`, which is ejected. Returns false
 * if stale copies of those keys may still exist. If `empty` is true, the function does not wait for
 * the sweep: it flushes the servers that have stale copies, and then removes them from the unswept
 * list in `next`. */
bool stale_copies_are_gone(struct managed_pool *mp, const struct members *all,
			   const json_t *regained, const char *server, bool empty,
			   struct pool_state *next);

#endif

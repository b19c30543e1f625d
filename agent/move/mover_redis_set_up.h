/* mover_redis_set_up.h - chooses which Redis servers get what the pool has besides keys, and from
 * which servers.
 *
 * Before the first key moves, the old servers give and the new ones get. Each process then has a
 * note (mover_notes.h) for this transition. Each job that moves keys looks for the notes first. A
 * server without one was restarted or promoted: it gets again, from the servers that have a note.
 * That also holds for an old server, and on the way back.
 *
 * If no server has a note, nobody knows which one was restarted. The new servers then get what they
 * lack, and nothing is taken away.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_REDIS_SET_UP_H
#define TWINRING_AGENT_MOVE_MOVER_REDIS_SET_UP_H

#include "agent/move/mover_impl.h"

/* STAGE_SET_UP; true: done. */
bool mover_redis_set_up_turn(struct mover *m);

#endif

/* mover_redis_functions.h - a Redis server that gets keys has the pool's function libraries.
 *
 * Otherwise FCALL would fail for these keys, or run code that clients have deleted or replaced.
 * A library that a client loads during the change reaches the servers of both rings.
 *
 * The mover deletes a library only if a note (mover_notes.h) proves that the mover has loaded this
 * very code there, and if nobody else uses the server. Any other library that the pool lacks may be
 * an operator's, or one that clients have deleted. The job then fails, and says what to do.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_REDIS_FUNCTIONS_H
#define TWINRING_AGENT_MOVE_MOVER_REDIS_FUNCTIONS_H

#include "agent/move/mover_impl.h"

/* STAGE_SET_UP, when the servers have their roles; true: done. */
bool mover_functions_turn(struct mover *m);

#endif

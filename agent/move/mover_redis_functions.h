/* mover_redis_functions.h - a new Redis server gets the function libraries of the others.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_REDIS_FUNCTIONS_H
#define TWINRING_AGENT_MOVE_MOVER_REDIS_FUNCTIONS_H

#include "agent/move/mover_impl.h"

/* STAGE_SET_UP; true: done. */
bool mover_functions_turn(struct mover *m);

#endif

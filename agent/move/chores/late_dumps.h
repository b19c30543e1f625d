/* late_dumps.h - after the last key of a Redis cache, its targets refuse the dumps in flight.
 *
 * A source may have evicted a key whose dump is still in flight, and a delete in DRAIN leaves no
 * record. Without their id, the records refuse that dump.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a request that fails is repeated.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_LATE_DUMPS_H
#define TWINRING_AGENT_MOVE_CHORES_LATE_DUMPS_H

#include "agent/move/chores/chore.h"

struct mover_late_dumps;

/* For free(). */
struct mover_late_dumps *mover_late_dumps_new(struct mover_job *m);
/* It is done at once in all other jobs. */
enum chore_result mover_late_dumps_turn(struct mover_late_dumps *c);

#endif

/* late_dumps.h - after the last key of a Redis cache has moved, makes the targets refuse values
 * that are still in flight.
 *
 * A source may have evicted a key while a proxy still carries its dump. In the phase DRAIN, a
 * delete of that key leaves no record on the target, so the late dump would bring the key back.
 * This chore deletes the id of the target's records. The target then refuses such a dump.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a request that fails is repeated.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_LATE_DUMPS_H
#define TWINRING_AGENT_MOVE_CHORES_LATE_DUMPS_H

#include "agent/move/chores/chore.h"

struct mover_late_dumps;

/* The caller frees the result with free(). */
struct mover_late_dumps *mover_late_dumps_new(struct mover_job *m);
/* Returns CHORE_DONE at once unless the job moves the keys of a Redis cache. */
enum chore_result mover_late_dumps_turn(struct mover_late_dumps *c);

#endif

/* room.h - stops moving a cache's keys before they fill up a Redis server that cannot evict keys.
 *
 * A full server would refuse its clients' writes. So if a server that receives keys (a target)
 * stays nearly full, the job that moves the keys stops. The coordinator then abandons the keys that
 * have not moved.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a server that does not report its memory is assumed to have enough.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_ROOM_H
#define TWINRING_AGENT_MOVE_CHORES_ROOM_H

#include "agent/move/chores/chore.h"

struct mover_room;

/* The caller frees the result with free(). */
struct mover_room *mover_room_new(struct mover_job *m);
/* True if a key may begin to move to `target` now. If so, the key is added to the target's
 * estimated memory use. That estimate applies until the next INFO gives the real figure. */
bool mover_room_admits(struct mover_room *c, const struct mover_node *target, size_t name_bytes);
/* True if a target is full, so that the job has stopped permanently. */
bool mover_room_is_lacking(const struct mover_room *c);

#endif

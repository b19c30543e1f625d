/* room.h - stops a cache's move before it fills a Redis that cannot evict.
 *
 * A full server would refuse its clients' writes. So the job stops when a target stays nearly full,
 * and the coordinator gives up the keys that have not moved.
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
/* May a key begin to move to `target`? If so, it counts against that server's memory until the next
 * check. */
bool mover_room_admits(struct mover_room *c, const struct mover_node *target, size_t name_bytes);
/* True if a target is full, so that the job has stopped permanently. */
bool mover_room_is_lacking(const struct mover_room *c);

#endif

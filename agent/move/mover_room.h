/* mover_room.h - a cache's move does not fill a Redis that cannot evict.
 *
 * Such a server would refuse its clients' writes. So the job stops when one stays nearly full, and
 * the coordinator gives up the keys that are left.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    a server that does not tell its memory counts as one with room.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_ROOM_H
#define TWINRING_AGENT_MOVE_MOVER_ROOM_H

#include "agent/move/mover_impl.h"

/* May a key begin to move to `dst`? If so, it counts against that server's memory until the next
 * look. */
bool mover_room_admits(struct mover_node *dst, size_t name_bytes);

#endif

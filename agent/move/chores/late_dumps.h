/* late_dumps.h - makes the new servers of a Redis cache refuse late transfers, once all keys have
 * moved. A new server is a "target". A "dump" is a key's value on its way from its old server to
 * the target.
 *
 * A dump that arrives late could bring back a deleted key:
 * 1. A proxy reads the key's dump from the old server. That server then evicts the key.
 * 2. The transition reaches the phase DRAIN, in which all keys count as moved.
 * 3. A client deletes the key. In DRAIN the target keeps no record of the delete.
 * 4. The dump arrives, and recreates the key.
 *
 * Each target keeps a set of records that say which keys have arrived. This set has an id. The
 * sender of a dump includes the id that it last saw, and the target refuses the dump if that id
 * differs from the set's current id. So this module deletes the id on each target. After that, the
 * targets refuse every dump that is still in flight.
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
/* Call this until it returns CHORE_DONE. If the job does not move the keys of a Redis cache, the
 * first call returns CHORE_DONE. */
enum chore_result mover_late_dumps_turn(struct mover_late_dumps *c);

#endif

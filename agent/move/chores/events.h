/* events.h - copies the pool's notify-keyspace-events setting to a new Redis server.
 *
 * Session stores turn these notifications on with CONFIG SET when they start, and never again. A
 * client can do that only in a pool with `allow_config`, so other pools are skipped.
 *
 * The new server keeps the flags that it has. The exception is a flag that the mover set in an
 * earlier change: that flag is removed if the pool no longer has it, and nobody else uses the
 * server. Redis does not replicate settings, so each listed replica gets the flags too.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a refusal and a replica that does not answer are logged, and the job continues.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_EVENTS_H
#define TWINRING_AGENT_MOVE_CHORES_EVENTS_H

#include "agent/move/chores/roles.h"

struct mover_redis_events;

struct mover_redis_events *mover_redis_events_new(struct mover_job *m,
						  const struct mover_roles *roles);
void mover_redis_events_free(struct mover_redis_events *c);
/* Call it in each turn after mover_roles_turn() is done. */
enum chore_result mover_redis_events_turn(struct mover_redis_events *c);

#endif

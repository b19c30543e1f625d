/* events.h - a new Redis server sends the keyspace notifications that the others send.
 *
 * Session stores turn them on with CONFIG SET when they start, and never again. So this is done
 * only for a pool with `allow_config`. The new server keeps its own flags. It loses those that the
 * mover has set in an earlier change if the pool no longer has them, and nobody else uses the
 * server. Redis does not replicate settings, so each listed replica gets the flags, too.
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
/* When the servers have their roles. */
enum chore_result mover_redis_events_turn(struct mover_redis_events *c);

#endif

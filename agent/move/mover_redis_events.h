/* mover_redis_events.h - a new Redis server sends the keyspace notifications that the others send.
 *
 * Session stores turn them on with CONFIG SET when they start, and never again. So this is done
 * only for a pool with `allow_config`. The new server keeps its own flags. It loses those that the
 * mover has set in an earlier change if the pool lacks them now, and nobody else uses the server.
 * Redis does not replicate settings, so each listed replica gets the flags, too.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    a refusal and a replica that does not answer are logged, and the job goes on.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_REDIS_EVENTS_H
#define TWINRING_AGENT_MOVE_MOVER_REDIS_EVENTS_H

#include "agent/move/mover_impl.h"

/* STAGE_SET_UP, when the servers have their roles; true: done. */
bool mover_events_turn(struct mover *m);
/* Closes the connections to the replicas of `n`. */
void mover_events_free(struct mover_node *n);

#endif

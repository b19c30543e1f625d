/* events.h - copies the pool's notify-keyspace-events setting to a Redis server that joins the
 * ring. This is one task of a "job". A job is one run of the mover, the part of the coordinator
 * that moves keys.
 *
 * Applications such as session stores turn these notifications on with CONFIG SET once, when they
 * start. A server that joins later would never get the setting. Clients can send CONFIG SET only to
 * a pool with `allow_config`, so other pools are skipped.
 *
 * The setting is a string of flags. The flags of the pool's old servers are added to those that the
 * new server already has. Redis does not replicate settings, so each replica in the spec gets the
 * flags too.
 *
 * The mover removes a flag from the new server only if all these conditions hold:
 * - The mover itself set the flag in an earlier ring change.
 * - The pool's old servers no longer have the flag.
 * - Nobody besides this pool uses the server.
 *
 * Threads, ownership: as chore.h.
 * Errors:    if a server refuses, or a replica does not answer, that is logged and the job
 *            continues.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_EVENTS_H
#define TWINRING_AGENT_MOVE_CHORES_EVENTS_H

#include "agent/move/chores/roles.h"

struct mover_redis_events;

struct mover_redis_events *mover_redis_events_new(struct mover_job *m,
						  const struct mover_roles *roles);
void mover_redis_events_free(struct mover_redis_events *c);
/* Call this on each tick of the job, once mover_roles_turn() has chosen the servers that get the
 * setting. */
enum chore_result mover_redis_events_turn(struct mover_redis_events *c);

#endif

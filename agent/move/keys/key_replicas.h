/* key_replicas.h - makes a moving Redis key wait for the replicas of its old server (the source)
 * and its new server (the target).
 *
 * There are two waits, because either server may fail over to a replica during the move:
 * - The source deletes the key only after the key has reached a replica of the target. Otherwise a
 *   failover of the target could lose the key.
 * - The target then "releases" the key, which tells proxies to stop looking for it at the source.
 *   The release waits until the source and one of its replicas have both deleted the key. Otherwise
 *   a failover of the source could make the key reappear there.
 *
 * One wait at a server covers all keys that have been queued since its previous wait. While a
 * target has no replica in sync, no keys are sent to it (servers/protection.h).
 *
 * Threads:   the event loop's thread.
 * Ownership: a waiting key still belongs to its source's `busy` list.
 * Errors:    if a wait fails at the target, the next scan of the source finds the waiting keys, and
 *            moves them again. If a wait fails at the source, the keys are not released.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_KEY_REPLICAS_H
#define TWINRING_AGENT_MOVE_KEYS_KEY_REPLICAS_H

#include "agent/move/keys/pipeline_state.h"

/* Wait until a replica of `n` has applied the latest write to the key, and then call `replicated`.
 * If `n` has no replicas, `replicated` is called at once. `n` is the key's target or source. */
void mover_replicas_await(struct mover_key *k, struct key_server *n,
			  void (*replicated)(struct mover_key *k));
/* Start one wait for all keys that are queued at `n`. This is called on each tick of the job, even
 * while the job is paused, and between ticks by mover_job.send_timer. */
void mover_replicas_turn(struct key_server *n);

/* True if `answer` says that the target `n` refused a write because it has no replica. Further keys
 * for this target are then held back until it has a replica. */
bool mover_replicas_see_refusal(struct key_server *n, struct slice answer);
/* Call this before a key begins to move. If the target has no replica in sync, the function holds
 * the key back and returns true. `resume` is called once the target has such a replica. */
bool mover_replicas_park(struct mover_key *k, void (*resume)(struct mover_key *k));

#endif

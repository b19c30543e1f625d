/* key_replicas.h - makes moving keys wait for the replicas of their servers.
 *
 * A source deletes a key only when a replica of the target has it. One wait covers all keys that
 * have arrived since the last one. The target "releases" the key, so that proxies stop asking the
 * source, only when a replica of the source has deleted it too. A target without a replica in sync
 * gets no keys: see servers/protection.h.
 *
 * Threads:   the loop's.
 * Ownership: keys stay with their source's list of busy keys.
 * Errors:    if a wait fails at the target, the next pass moves its keys again. If it fails at the
 *            source, the keys are not released.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_KEY_REPLICAS_H
#define TWINRING_AGENT_MOVE_KEYS_KEY_REPLICAS_H

#include "agent/move/keys/pipeline_state.h"

/* Call `copied` when a replica of `n` has applied what `n` has done with the key, or at once if `n`
 * has no replicas. `n` is the key's target or source. */
void mover_replicas_await(struct mover_key *k, struct key_server *n,
			  void (*copied)(struct mover_key *k));
/* Start the wait for the keys that have arrived at `n`. It is called in each turn, even of a paused
 * job, and by mover_job.send_timer. */
void mover_replicas_turn(struct key_server *n);

/* True if the target has refused a write because it has no replica. Later keys then wait until it
 * has one. */
bool mover_replicas_see_refusal(struct key_server *n, struct slice answer);
/* Call it before a key begins to move. True: the target has no replica in sync, and `resume` is
 * called once it has one. */
bool mover_replicas_park(struct mover_key *k, void (*resume)(struct mover_key *k));

#endif

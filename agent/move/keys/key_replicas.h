/* key_replicas.h - keys wait for the replicas of their servers.
 *
 * A source gives a key up only when a replica of the target has it; one wait serves all keys that
 * arrived meanwhile. A key is released only when a replica of the source has given it up. A target
 * without a replica in sync gets no keys: see servers/protection.h.
 *
 * Threads:   the loop's.
 * Ownership: keys stay with their source's list of busy keys.
 * Errors:    keys whose wait at the target fails are moved again by the next pass; at the source,
 * they are not released.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_KEY_REPLICAS_H
#define TWINRING_AGENT_MOVE_KEYS_KEY_REPLICAS_H

#include "agent/move/keys/pipeline_state.h"

/* `n` is the key's target or source. Call `copied` when a replica has what `n` has done with the
 * key: at once if `n` has no replicas. */
void mover_replicas_await(struct mover_key *k, struct key_server *n,
			  void (*copied)(struct mover_key *k));
/* In each turn, also of a paused job, and by mover_job.send_timer: start the wait for the keys that
 * have arrived at `n`. */
void mover_replicas_turn(struct key_server *n);

/* True if the target's answer says that it takes no writes without a replica. Later keys then wait
 * for one. */
bool mover_replicas_see_refusal(struct key_server *n, struct slice answer);
/* Before a key begins to move. True: its target is not protected, and `resume` is called once it
 * is. */
bool mover_replicas_park(struct mover_key *k, void (*resume)(struct mover_key *k));

#endif

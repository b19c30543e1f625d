/* mover_replicas.h - how a job waits for the replicas of its servers.
 *
 * A source gives a key up only when a replica of the target has it; one wait serves all keys that
 * arrived meanwhile. A key is released only when a replica of the source has given it up. A job
 * also waits at all its servers before it ends. Otherwise a promotion could bring back keys that
 * the job, or a proxy, had taken from a source.
 *
 * A primary that goes on alone gets no keys from the job. Proxies still import the keys that
 * clients ask for, but a store's source keeps a copy of each. The job deletes these copies only
 * when a replica of each target has everything.
 *
 * Threads:   the loop's.
 * Ownership: keys stay with their source's list of busy keys.
 * Errors:    keys whose wait at the target fails are moved again by the next pass; at the source,
 * they are not released. The other waits are repeated until they succeed.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_REPLICAS_H
#define TWINRING_AGENT_MOVE_MOVER_REPLICAS_H

#include "agent/move/mover_impl.h"

/* `n` is the key's target or source. Call `copied` when a replica has what `n` has done with the
 * key: at once if `n` has no replicas. */
void mover_replicas_await(struct mover_key *k, struct mover_node *n,
			  void (*copied)(struct mover_key *k));
/* In each turn, also of a paused job, and by mover.send_timer: start the wait for the keys that
 * have arrived at `n`. */
void mover_replicas_turn(struct mover_node *n);

/* True if the target's answer says that it takes no writes without a replica. Later keys then wait
 * for one. */
bool mover_replicas_see_refusal(struct mover_node *n, struct slice answer);
/* Before a key begins to move. True: its target is not protected, and `resume` is called once it
 * is. */
bool mover_replicas_park(struct mover_key *k, void (*resume)(struct mover_key *k));
/* In each turn, before the sources delete the copies that they kept. True: a replica of each target
 * with `must_prove` has all its keys. */
bool mover_replicas_protect_targets(struct mover *m);
/* The name of a target for whose replica the job waits; NULL: there is none. */
const char *mover_replicas_unprotected(const struct mover *m);

/* Begin a wait at all servers. False: none has replicas, so there is nothing to wait for. */
bool mover_replicas_begin_all(struct mover *m);
/* In each turn after that. True: the replicas have all that was written before. */
bool mover_replicas_have_all(struct mover *m, uint64_t now_us);

#endif

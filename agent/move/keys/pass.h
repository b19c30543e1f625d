/* pass.h - a pass over one server: its keys wait in the spool, and are worked on at the
 * allowed pace.
 *
 * Threads, ownership, errors: as pipeline_state.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_PASS_H
#define TWINRING_AGENT_MOVE_KEYS_PASS_H

#include "agent/move/keys/pipeline_state.h"

/* The server has this key: count it, and put it into the spool if the job works on it. */
void mover_node_found(struct key_server *n, struct slice key, uint64_t cas, uint64_t size);
void mover_node_listed(struct key_server *n); /* no key follows in this pass */
/* The pass has failed: begin another one after a while. */
void mover_node_restart(struct key_server *n);
/* Does limits.bytes_per_s allow more? */
bool mover_bytes_allow(struct key_pipeline *p, uint64_t now_us);
/* Its value is on the way between source and target, and then at the target. */
void mover_key_hold(struct mover_key *k, size_t bytes);
void mover_key_release(struct mover_key *k);
/* Give `k` up; the next pass finds the key again. */
void mover_key_failed(struct mover_key *k, struct key_server *at, const char *what,
		      struct slice answer);
void mover_key_done(struct mover_key *k);
/* As mover_key_done(), and then mover_node_refill(). */
void mover_key_end(struct mover_key *k);
/* First in each callback of a key. True: the next step may follow. Else `k` is gone. */
bool mover_key_goes_on(struct mover_key *k, struct key_server *asked, const struct server_answer *a,
		       const char *what);
/* `c` is a connection of `n`, or NULL. False: it is not up, and `k` is gone. */
bool mover_key_can_ask(struct mover_key *k, struct key_server *n, const struct server_conn *c);
/* Try the key again after a while. `k` is gone. */
void mover_key_again(struct mover_key *k);
/* List more keys, if the spool is low and that is allowed. */
void mover_node_list_more(struct key_server *n);
/* List and begin more keys, if that is allowed. Call it last in a callback that has ended a key. */
void mover_node_refill(struct key_server *n);
/* Values under way are limited by reading no more from the sources. */
void mover_limit_held(struct key_pipeline *p);
/* In each turn: list more keys of this server, and begin with those that may. */
void mover_node_turn(struct key_server *n, uint64_t now);

#endif

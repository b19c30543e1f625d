/* batch.h - collect the keys that wait for the same step at the same Redis server, and run
 * one script for them.
 *
 * Each key gets the same result as if the script had run for that key alone
 * (common/proto/redis/redis_batch.h), and continues to its next step only then. So a batch changes
 * nothing in the order of a key's steps. A server has at most one script of each step in flight
 * (servers/requests.h); keys that come meanwhile form the next batch.
 *
 * Threads:   the loop's. `fn` is never called from within mover_batch_add().
 * Ownership: keys stay with their source's list of busy keys.
 * Errors:    `fn` gets them, as with server_conn_ask().
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_BATCH_H
#define TWINRING_AGENT_MOVE_KEYS_BATCH_H

#include "agent/move/keys/pipeline_state.h"

void mover_batches_init(struct key_server *n);
/* Run this step for `k`: at k->src, or for restore and release at k->dst. `fn` gets `k` and its
 * answer. BATCH_RESTORE sends k->value. */
void mover_batch_add(struct mover_key *k, enum redis_batch_step step, server_answer_fn fn);
/* Send the batches that the pace allows. It is called in each turn, and by mover_job.send_timer. */
void mover_batches_send(struct key_pipeline *p);

#endif

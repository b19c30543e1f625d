/* batch.h - batches the Redis requests that move keys in a ring change. A "job" is one run of the
 * code that moves them.
 *
 * A key moves from a source server to a target in four steps. The key is dumped at the source,
 * restored at the target, unlinked at the source, and finally "released" at the target. The release
 * tells proxies to stop looking for the key at the source. This module collects the keys that wait
 * for the same step at the same server, and runs one script for all of them.
 *
 * Each key gets the same result as if the script had run for that key alone
 * (common/proto/redis/redis_batch.h). A key takes its next step only after that result, so batching
 * never reorders a key's steps. For each step, at most one script is in flight to a server. Keys
 * that arrive meanwhile form the next batch.
 *
 * Threads:   the event loop's thread. `fn` is never called from within mover_batch_add().
 * Ownership: a queued key still belongs to its source's `busy` list.
 * Errors:    are passed to `fn`, as with server_conn_ask().
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_BATCH_H
#define TWINRING_AGENT_MOVE_KEYS_BATCH_H

#include "agent/move/keys/pipeline_state.h"

void mover_batches_init(struct key_server *n);
/* Queue `step` for the key `k`. Restore and release run at k->dst, and the other steps at k->src.
 * BATCH_RESTORE sends k->value. `fn` is later called with `k` and the key's result. */
void mover_batch_add(struct mover_key *k, enum redis_batch_step step, server_answer_fn fn);
/* Send the batches that the rate limits allow. This is called on each tick of the job, and between
 * ticks by mover_job.send_timer. */
void mover_batches_send(struct key_pipeline *p);

#endif

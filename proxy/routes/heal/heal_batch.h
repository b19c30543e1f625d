/* heal_batch.h - compares a batch of keys across all racks, and copies some of them to one rack.
 *
 * A key's state is a short text that changes whenever its value or expiry changes.
 *
 * Each key goes through these steps. After each check, heal_plan.h chooses the next step.
 * - A check reads the key's state and hints from all racks, and is repeated a second later. If
 *   nothing has changed, the key counts as idle. The wait gives all workers time to tell the
 *   servers about earlier writes. So by the second check, each write that began before the first
 *   check has reached all racks, or has left a hint, or is known to be still in flight
 *   (heal_in_flight.h).
 * - A copy reads the key from a source rack. If the key is unchanged in both source and target
 *   since the check, the copy then writes the key to the target.
 * - Another check follows each copy. This check is needed because a copy can bring back a deleted
 *   key. Suppose that the target does not have the key, and a client deletes the key just after the
 *   source was read. The delete changes nothing on the target, so the target still accepts the
 *   copy. Only the next check shows that the key is gone from the source.
 * - At the end the batch deletes the hints that it has resolved. It may turn the other hints into
 *   reports.
 * Filling takes a shortcut: a key that the target does not have is normally copied at once, before
 * its first check.
 *
 * Only a few batches talk to the servers at a time, and each request is small, so that healing does
 * not saturate a slow link. A pause after each request leaves the server time for its clients.
 *
 * Threads:   the worker's own.
 * Ownership: a batch copies its keys, and frees itself at its end.
 * Errors:    a key that is not resolved keeps its hints.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_BATCH_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_BATCH_H

#include "proxy/routes/heal/heal_plan.h"

struct heal_batch;

struct batch_result {
	uint64_t busy_us; /* time spent waiting for servers */
	bool has_settled; /* at least one hint was resolved */
	bool has_gap;	  /* at least one key could not be checked */
};

typedef void batch_done_fn(void *ctx, struct batch_result result);

struct heal_batch *heal_batch_new(struct healer *h, struct batch_task task);
void heal_batch_add(struct heal_batch *b, struct slice key);
/* Start the batch, and call `fn` when it has ended. That may happen before this function returns.
 * `fn` may be NULL. */
void heal_batch_start(struct heal_batch *b, batch_done_fn *fn, void *ctx);

/* Call it when a quorum read has found that the value of `key` in `rack` differs from the
 * majority's value. Queue a check of that key. One read does not prove that the rack is wrong: for
 * example, a write may still have been in flight to that rack. */
void batches_suspect(struct healer *h, uint32_t rack, struct slice key);
void batches_on_tick(struct healer *h);
/* Free all batches of `h`. None of them may have a request in flight. */
void batches_free(struct healer *h);

#endif

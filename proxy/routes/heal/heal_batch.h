/* heal_batch.h - compares many keys across all racks, and copies some of them to one rack, the
 * target. healer.h defines the terms.
 *
 * Each key goes through these steps. After each check, heal_plan.h chooses the next step.
 * - A check (a "look") reads the key's state and hints in all racks, and is repeated a second
 *   later. If nothing has changed, the key is idle: each write has reached all racks, has left a
 *   hint, or is announced as still in flight (heal_in_flight.h).
 * - A copy reads the key from a source rack. It writes the target only if the key has changed in
 *   neither rack since the check.
 * - Another check follows each copy. A client may have deleted the key meanwhile, and the copy
 *   cannot detect that if the target did not have the key.
 * - At the end the batch deletes the hints, or turns them into reports.
 * A server that is being filled first gets each key that it does not have, without a check.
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

struct heal_batch *heal_batch_new(struct healer *h, struct batch_order order);
void heal_batch_add(struct heal_batch *b, struct slice key);
/* `fn` may be called before this returns, and may be NULL. */
void heal_batch_start(struct heal_batch *b, batch_done_fn *fn, void *ctx);

/* Queue a check of `key`, for which a quorum has outvoted `rack`. The cause may be harmless: a
 * write that was still in flight. */
void batches_suspect(struct healer *h, uint32_t rack, struct slice key);
void batches_on_tick(struct healer *h);
/* Call it when no batch has a request in flight any more. */
void batches_free(struct healer *h);

#endif

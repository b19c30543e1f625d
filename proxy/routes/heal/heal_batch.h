/* heal_batch.h - look at many keys in all racks, and copy some of them to one rack.
 *
 * Each key goes through steps, and heal_plan.h chooses the next one after each look:
 *   - A look reads the key's state and notes in all racks. A second later the next one follows. If
 *     nothing has changed, the key is at rest: each write has reached all racks, or has left a
 *     note, or its worker has said that it is still open (heal_open.h).
 *   - A copy reads the source, and writes the target if both are still as they were.
 *   - Another look must follow, as a delete leaves no trace in a target without the key.
 *   - At the end the batch deletes or reports the notes.
 * A store that is being filled first gets each key that it does not have, without a look.
 *
 * Only a few batches talk to the servers at a time, and each request is small. So healing does not
 * fill a slow link. A pause after each request leaves a server time for its clients.
 *
 * Threads:   the worker's own.
 * Ownership: a batch copies its keys, and frees itself at its end.
 * Errors:    a key that is not settled keeps its notes.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_BATCH_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_BATCH_H

#include "proxy/routes/heal/heal_plan.h"

struct heal_batch;

struct batch_result {
	uint64_t busy_us; /* so long it has waited for servers */
	bool has_settled; /* some note is gone */
	bool has_gap;	  /* some key could not be looked at */
};

typedef void batch_done_fn(void *ctx, struct batch_result result);

struct heal_batch *heal_batch_new(struct healer *h, struct batch_order order);
void heal_batch_add(struct heal_batch *b, struct slice key);
/* `fn` may come at once, and may be NULL. */
void heal_batch_start(struct heal_batch *b, batch_done_fn *fn, void *ctx);

/* A quorum has outvoted this rack, perhaps only because a write was under way. */
void batches_suspect(struct healer *h, uint32_t rack, struct slice key);
void batches_on_tick(struct healer *h);
/* After the last reply. */
void batches_free(struct healer *h);

#endif

/* heal_batch.h - mend many keys together.
 *
 * The steps for keys at rest:
 *   1. Look at the keys and their notes in all racks. heal_judge() names a source and targets.
 *   2. Wait HEAL_SETTLE_US, and read the source. A key that has changed is left for later.
 *   3. Write each target, if it is still as it was in step 1.
 *   4. Wait again, and look at the source once more: a DEL leaves no trace in a target without the
 *      key, and step 3 may have undone it.
 *   5. Delete the notes, unless they have changed.
 *
 * A busy key never comes to rest. The only worker that writes it mends it without waiting. It reads
 * the source behind its earlier writes, and records its later ones. It sends them to the target
 * again, behind the value. Before it deletes the notes it waits: another worker that has written
 * the key meanwhile changes them.
 *
 * Threads:   the worker's own.
 * Ownership: a batch copies its keys, and frees itself at its end.
 * Errors:    a key that is not mended keeps its notes.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_BATCH_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_BATCH_H

#include "proxy/routes/heal/healer.h"

struct heal_batch;

struct batch_result {
	uint32_t era;
	uint32_t done;
	uint32_t settled; /* keys that needed no mend */
	uint32_t left;	  /* keys without a source */
	uint32_t unseen;  /* racks that have not answered for some key */
};

typedef void batch_done_fn(void *ctx, const struct batch_result *result);

struct heal_batch *heal_batch_new(struct healer *h);
void heal_batch_add(struct heal_batch *b, struct slice key);
/* The only key of the batch; it is read whatever its size. */
void heal_batch_add_large(struct heal_batch *b, struct slice key);
/* The last key has this note at a server that does not own it any more. */
void heal_batch_add_stray_note(struct heal_batch *b, struct heal_server *holder, uint32_t rack,
			       struct slice note);
/* `fn` may come at once. */
void heal_batch_start(struct heal_batch *b, batch_done_fn *fn, void *ctx);

/* This worker sends `req`, which writes the key. `is_lacking`: a rack that answers may lack it. */
void batches_on_write(struct healer *h, struct slice key, const struct request *req,
		      bool is_lacking);
/* A quorum read has found a minority. A write may have been under way, so the racks `outvoted` get
 * a note only if the key still differs after steps 1 and 2. */
void batches_on_outvoted(struct healer *h, struct slice key, uint32_t winners, uint32_t outvoted);
/* Begin the batches of both kinds of keys. */
void batches_on_tick(struct healer *h);
/* After the last reply. */
void batches_free(struct healer *h);

#endif

/* import_batch.h - moves several Redis keys to their new server at once, with the same scripts as
 * the agent uses to move keys in the background.
 *
 * The steps are those of import_key.h: dump at the source, restore at the owner, and unlink at the
 * source. If a step has an unusual result for a key, that key leaves its batch, and is imported
 * alone, starting again from the first step. That is safe because each step may be repeated.
 *
 * Short strings (called "texts" here) are read with plain commands instead of the dump script,
 * because plain commands are cheaper (redis_text_read.h). A batch with only one key may use the
 * plain commands too. But if that key needs the dump script, import_key.h imports the key instead.
 *
 * Threads:   the worker's own.
 * Ownership: each flow leads the import of its key. The first flow of a batch sends the requests
 *            for the whole batch.
 * Errors:    an error ends the import of each affected key; see struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_BATCH_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_BATCH_H

#include "proxy/routes/moving/redis_flow.h"

/* Import the keys of `flows`, a list linked by `batch_next`. The list may be empty (NULL). All
 * flows have the same owner, and that owner has just reported that it has no record of their keys
 * (import_record.h). Must not be used in a rollback. */
void import_batch(struct redis_flow *flows);

#endif

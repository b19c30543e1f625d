/* import_batch.h - moves several Redis keys to their owner at once, with the same scripts as the
 * agent's mover. redis_flow.h defines the terms.
 *
 * The steps are those of import_key.h. A key that gets an unusual answer leaves its batch, and
 * starts again alone; that is safe because each step may be repeated. Short strings are read
 * without a script (redis_text_read.h), and take this path even if there is only one.
 *
 * Threads:   the worker's own.
 * Ownership: each flow leads the import of its key. The first flow of a batch sends the batch's
 *            requests.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_BATCH_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_BATCH_H

#include "proxy/routes/moving/redis_flow.h"

/* `flows` is a list linked by `batch_next`, or NULL. The flows have just asked their common owner
 * for their keys' records (import_record.h), and it has none. Not used in a rollback. */
void import_batch(struct redis_flow *flows);

#endif

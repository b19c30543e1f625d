/* import_batch.h - bring several Redis keys to their owner with the mover's scripts.
 *
 * The steps are those of import_key.h. A key with any answer but the usual one leaves its batch,
 * and starts again alone: each step may be repeated. Short strings need no script for their dump,
 * and form a batch also when there is only one: redis_text_read.h.
 *
 * Threads:   the worker's own.
 * Ownership: the flows lead their imports. The first of a batch sends its requests.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_BATCH_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_BATCH_H

#include "proxy/routes/moving/redis_flow.h"

/* `flows`: a list by `batch_next`, or NULL. They have shared a question of import_record.h on the
 * way forward, and the owner has no record of their keys. */
void import_batch(struct redis_flow *flows);

#endif

/* import_record.h - asks a key's owner for its record of the key. redis_flow.h defines the terms.
 *
 * Flows that start in the same loop iteration and have the same owner share one HMGET. The HMGET
 * changes nothing, and each flow waits for its answer, so it does not matter which client's
 * connection carries it.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flows.
 * Errors:    the import ends with imports_fail().
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_RECORD_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_RECORD_H

#include "proxy/routes/moving/redis_flow.h"

/* `f` leads the import of a key. `done` is called later, unless the import fails. */
void import_record_ask(struct redis_flow *f, record_done_fn done);

#endif

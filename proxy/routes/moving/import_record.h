/* import_record.h - asks a moving key's new server whether the key has already been moved there.
 *
 * The records are fields of one hash. Flows that start in the same iteration of the event loop, and
 * have the same owner, share one HMGET. The HMGET is sent on the first flow's connection, although
 * the other flows may use other connections. That cannot reorder any client's commands, because the
 * HMGET changes nothing, and each flow waits for the answer.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flows.
 * Errors:    the import ends with imports_fail().
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_RECORD_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_RECORD_H

#include "proxy/routes/moving/redis_flow.h"

/* Ask for the record of the key whose import `f` leads. `done` gets the record later. `done` is not
 * called if the import fails. Nor is it called if the key has no record, and import_batch() moves
 * the key in a batch. */
void import_record_ask(struct redis_flow *f, record_done_fn done);

#endif

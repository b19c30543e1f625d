/* import_record.h - asks a moving key's new server whether the key has already been moved there.
 *
 * Terms (redis_flow.h has more):
 * - A key moves from its source, the old server, to its owner, the new server. In a rollback of the
 *   ring change, the two servers swap these roles.
 * - A flow handles one client request that needs several requests to servers.
 * - An import moves a key because a client's command needs it. If several flows need the same
 *   import, the first flow leads it, and the others wait as its followers.
 * - A record is an entry on the owner. It says that a key has been moved there. If the record also
 *   says that the source no longer has the key, the key is called "released".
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

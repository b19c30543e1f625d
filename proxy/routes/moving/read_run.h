/* read_run.h - answers plain Redis reads of moving keys in batches, without moving the keys.
 *
 * In the phase HOLD of a ring change, writes wait. In the next phase, DUAL, keys move, and all
 * writes go to the owners. DUAL-R is the same phase of a rollback.
 *
 * A *run* is a sequence of consecutive reads of one client. In the phase DUAL a run takes up to
 * three round trips, called *trips*. In each trip, the reads for one server are sent as one
 * request. tests/model/transition_storage.pml models this under the name PEEKS.
 *
 * - Trip 1: each owner returns its records of the requested keys, and then runs the reads. If the
 *   owner has the key, or the key is released, the owner's reply is the answer.
 * - Trip 2: if the owner has neither a value nor a record of a key, the key is read at its source.
 *   No proxy writes to a source, so a value found there has not changed since trip 1. The source's
 *   mark is read too, and must equal the proxy's mark.
 * - Trip 3: if the source does not have the key either, the key may have moved between the first
 *   two trips. So the key is read at the owner again, and the source is asked whether it has a kept
 *   copy. If neither server has anything, the key did not exist during trip 1. A value that is
 *   found in trip 3 may be newer than trip 1, so it is not used as the answer.
 *
 * So every answer shows the data as it was during trip 1, and a later read of the run never sees
 * older data than an earlier read. If the three trips cannot answer a read, that read either
 * imports its key, or is repeated. The later reads of the run are then repeated too. If the
 * unanswered read is a part of a split MGET, all parts of that MGET are repeated.
 *
 * In DUAL-R, keys move back from the new server (now the source) to the old server (now the owner).
 * The old server may have restarted, and loaded from its snapshot a stale value of a key that had
 * moved away. So there is an extra trip before trip 1. It reads each key at the new server, and
 * asks whether the key had moved there before the rollback. If the old server has no record that
 * the key has moved back, these rules apply:
 * - If only the new server has the key, the new server's value is the answer.
 * - If only the old server has the key, and the key never moved, its value is the answer.
 * - If only the old server has the key, but the key had moved away, its value is stale. The read
 *   then imports the key.
 *
 * In the phase HOLD, only the sources are asked, and their mark is not checked.
 *
 * An MGET is normally split into parts, with one flow for each moving key. In DUAL, however, the
 * keys that have the same source and the same owner share one flow, called a *group*. A group never
 * imports. If one of its keys needs an import, the group is routed again, with one flow for each
 * key.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flows.
 * Errors:    if a request to a server fails, each read in it gets that error.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_READ_RUN_H
#define TWINRING_PROXY_ROUTES_MOVING_READ_RUN_H

#include "proxy/routes/moving/redis_flow.h"

/* True if the moving keys of `req` may form groups. That depends on the request, and on the earlier
 * flows of its client. */
bool read_run_takes_groups(const struct server_pool *pool, const struct request *req);

/* Call it for each new flow. Sets f->moves_no_key if the flow may be answered by a run, without an
 * import. Such a flow does nothing before its turn. */
void read_run_enter(struct redis_flow *f);

/* Call it when `head` has its turn. Returns true if a run has begun; the run will answer or restart
 * each of its flows. Returns false if `head` needs no run. In DUAL, a flow with `moves_no_key`
 * always gets a run. */
bool read_run_begin(struct redis_flow *head);

#endif

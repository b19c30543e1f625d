/* read_run.h - answers plain Redis reads of moving keys together, without moving the keys.
 * redis_flow.h defines the terms.
 *
 * A *run* is a sequence of consecutive reads of one client. In the phase DUAL it takes up to three
 * *trips*, each with one request for each server (tests/model/transition_storage.pml, PEEKS):
 *
 * - Trip 1: the owners are asked for the keys' records, and then get the reads. If the owner has a
 *   key, or the key is released, the owner's reply is the answer.
 * - Trip 2: keys with neither a value nor a record are read at their sources, followed by the
 *   source's mark. No proxy writes to a source, so a value found there was already current during
 *   trip 1.
 * - Trip 3: keys that the source does not have are read at the owners again, and the sources are
 *   asked for kept copies. If nothing is found, the key was absent during trip 1.
 *
 * So all answers show the state at the time of trip 1, in the client's order. A read that gets no
 * answer in this way imports its key, or is repeated. The later reads of the run are then repeated
 * too, and so are all parts of the same MGET.
 *
 * In DUAL-R, the phase of a rollback, an owner may have loaded stale values from a snapshot. So the
 * sources are read first, and are also asked whether the keys had been moved to them. Trip 1
 * follows. A key without a record is answered if exactly one of the two servers has it. The
 * exception is a key that only the owner has, although it had been moved to the source.
 *
 * In the phase HOLD, only the sources are asked, and their mark is not checked.
 *
 * An MGET normally has one flow for each moving key. In DUAL, its keys with the same source and
 * owner instead share one flow, a *group*. A group never imports: if necessary, it is routed again,
 * key by key.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flows.
 * Errors:    a read gets the error of the request that it was in.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_READ_RUN_H
#define TWINRING_PROXY_ROUTES_MOVING_READ_RUN_H

#include "proxy/routes/moving/redis_flow.h"

/* True if the request and its client allow the moving keys of `req` to form groups. */
bool read_run_takes_groups(const struct server_pool *pool, const struct request *req);

/* Call it for each new flow. Sets `moves_no_key` if the flow will be part of a run; such a flow
 * does not begin early. */
void read_run_enter(struct redis_flow *f);

/* Call it when `head` has its turn. Returns true if a run has begun, which will answer or restart
 * each of its flows. Returns false if `head` needs no run. In DUAL, a flow with `moves_no_key`
 * always gets one. */
bool read_run_begin(struct redis_flow *head);

#endif

/* read_run.h - plain Redis reads of keys that move: they go together, and move no key.
 *
 * A *run* is the reads that follow each other in one client's chain. In DUAL it takes up to three
 * trips, each with one request for each server (tests/model/transition_storage.pml, PEEKS):
 *
 *   1. The owners get the reads, after a check of their records. A key that is there, or is
 *      released, has its answer.
 *   2. Keys with neither value nor record are read at their sources, and then the source's mark.
 *      Nobody writes there, so such a value was current in the first trip.
 *   3. Keys that the source does not have are read at the owners again, and the sources are asked
 *      for kept copies. If nothing is found, the key was absent in the first trip.
 *
 * In DUAL-R an owner may have loaded stale values. So the sources are asked first, also whether
 * they were given the keys. The owners' trip follows as above. A key without a record has its
 * answer if just one server has it, unless that is the owner and the source was given the key.
 *
 * So all answers are of the owners' first trip, in the client's order. A read that gets no answer
 * in this way imports its key, or is repeated. The reads behind it are then repeated, too, and so
 * are all parts of its MGET. In HOLD the sources are asked without consulting the owners, and
 * without a mark.
 *
 * An MGET has a flow for each moving key. In DUAL its keys with the same source and owner form a
 * *group* instead, which is one flow. A group never imports: it is routed again, key by key.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flows.
 * Errors:    a read gets the error of the request that it was in.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_READ_RUN_H
#define TWINRING_PROXY_ROUTES_MOVING_READ_RUN_H

#include "proxy/routes/moving/redis_flow.h"

/* May the moving keys of `req` form groups, as far as the request and its client go? */
bool read_run_takes_groups(const struct server_pool *pool, const struct request *req);

/* For each new flow. Sets `moves_no_key`: such a flow does not begin early. */
void read_run_enter(struct redis_flow *f);

/* `head` has its turn. True: a run has begun, which answers each of its flows or starts it again.
 * False: the head needs none. In DUAL a head that moves no key always gets one. */
bool read_run_begin(struct redis_flow *head);

#endif

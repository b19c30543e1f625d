/* joined_parts.h - sends the parts of a split Redis command to their server as one command.
 *
 * Normally each server gets all its keys of an MSET, MGET, DEL or similar command in one request,
 * and runs that request atomically. During a ring change, such a command is split into one part for
 * each key, so that the keys move in parallel. Each part has its own flow. To preserve the
 * atomicity, the parts whose keys have arrived at the same owner are joined again, and each part
 * gets its share of the reply.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flows.
 * Errors:    each joined part gets the error of the joined command.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_JOINED_PARTS_H
#define TWINRING_PROXY_ROUTES_MOVING_JOINED_PARTS_H

#include "proxy/routes/moving/redis_flow.h"

/* `f` must have its turn. Join the part `f` with later parts of the same command, and send the
 * result. A later part is included if it has the same owner, and `is_ready` returns true for it.
 * `done` is called later for each part. Returns false, and sends nothing, if no later part can be
 * included. */
bool joined_parts_send(struct redis_flow *f, bool (*is_ready)(const struct redis_flow *f),
		       flow_answer_fn done);

#endif

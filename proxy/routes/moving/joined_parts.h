/* joined_parts.h - sends the parts of a split Redis command to their owner as one command.
 * redis_flow.h defines the terms.
 *
 * MSET, MGET, DEL and similar commands are split into one part for each key, so that their keys
 * move in parallel. But outside a transition, a server runs all its keys of such a command
 * atomically. To preserve that, the parts whose keys have arrived at one owner are joined again,
 * and each part gets its share of the reply.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flows.
 * Errors:    every part gets them.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_JOINED_PARTS_H
#define TWINRING_PROXY_ROUTES_MOVING_JOINED_PARTS_H

#include "proxy/routes/moving/redis_flow.h"

/* `f` must have its turn. Send its command together with the later parts for which `is_ready` is
 * true, and call `done` later for each part. Returns false, and sends nothing, if there are no such
 * parts. */
bool joined_parts_send(struct redis_flow *f, bool (*is_ready)(const struct redis_flow *f),
		       flow_answer_fn done);

#endif

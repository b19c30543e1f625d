/* joined_parts.h - send the parts of a split Redis command to their owner as one command.
 *
 * MSET, MGET, DEL and similar commands are split key by key, so that their keys move side by side.
 * Outside a transition, a server runs its share atomically. So the parts whose keys have arrived at
 * one owner are joined again, and each part gets its share of the reply.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flows.
 * Errors:    every part gets them.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_JOINED_PARTS_H
#define TWINRING_PROXY_ROUTES_MOVING_JOINED_PARTS_H

#include "proxy/routes/moving/redis_flow.h"

/* `f` has its turn. Send its command together with the parts behind it for which `is_ready` holds,
 * and call `done` later for each of them. False: there are none, and nothing was sent. */
bool joined_parts_send(struct redis_flow *f, bool (*is_ready)(const struct redis_flow *f),
		       flow_answer_fn done);

#endif

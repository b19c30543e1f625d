/* first_read.h - sends a multi-key read to a route's first child without splitting it into single
 * keys.
 *
 * A route's children are the routes directly below it, in the order of the configuration. Some
 * routes send each read to their first child, whose answer is usually final. A key needs more work
 * only if the first child does not have the key, or returns a special value. For example,
 * MissFailoverRoute asks its next child after a miss.
 *
 * With this module, such a route sends all keys to its first child, in one request for each server.
 * Each key that needs more work then gets its own fan (../fan.h), which is the route's state for
 * one request. The route's on_answer() sees the first child's answer for that key, as if the key
 * had been sent alone.
 *
 * Threads:   the worker's own.
 * Ownership: each fan frees itself after its last answer.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_FIRST_READ_H
#define TWINRING_PROXY_ROUTES_TYPES_FIRST_READ_H

#include "proxy/routes/fan.h"

/* Selects the keys that need more work after the first child's answer. */
struct first_read_rule {
	bool after_miss;      /* each key that has missed, or whose request has failed */
	uint32_t value_flags; /* memcached: each key whose value has one of these flags */
};

/* For one key of a multi-key read, chooses which child to ask first. Returns 0, the first child, if
 * the reply has a separate value for each key. Otherwise returns t->count, and the route gets each
 * key as a separate request.
 *
 * Use this function as a route type's handle_type.leg_child. When this function returns 0, the
 * type's begin() is not called. For a read, begin() must therefore do nothing except send the read
 * to the first child. */
uint32_t first_read_leg_child(const struct tree_route *t, const struct ask *ask,
			      struct slice *key_out);
/* Call it from handle_type.send_leg. Sends `req` to `to`, a route below the first child of `t`. */
void first_read_send(const struct tree_route *t, struct request *req, const struct route *to,
		     struct first_read_rule rule);

#endif

/* first_read.h - reads many keys together from a route's first child.
 *
 * Some routes have more to do for a key only if the first child does not have it, or has a special
 * value. Such a route sends its keys to that child in one request for each server. Each key that
 * needs more work then gets its own fan (../fan.h), whose on_answer() sees the first child's answer
 * for that key.
 *
 * Threads:   the worker's own.
 * Ownership: as for any fan.
 * Errors:    are answers.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_FIRST_READ_H
#define TWINRING_PROXY_ROUTES_TYPES_FIRST_READ_H

#include "proxy/routes/fan.h"

/* Which keys need more than the first child's answer. */
struct first_read_rule {
	bool after_miss;      /* those without a value, also after an error */
	uint32_t value_flags; /* memcached: those whose value has one of these flags */
};

/* A handle_type.leg_child. For a read, the type's begin() must do no more than fan_ask_first(). */
uint32_t first_read_leg_child(const struct tree_route *t, const struct ask *ask,
			      struct slice *key_out);
/* For handle_type.send_leg. */
void first_read_send(const struct tree_route *t, struct request *req, const struct route *to,
		     struct first_read_rule rule);

#endif

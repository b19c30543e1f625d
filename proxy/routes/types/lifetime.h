/* lifetime.h - changes the TTL of a write, for the route types that do so.
 *
 * memcached's requests are rewritten. Most Redis commands have no argument for a TTL, so a second
 * command follows them for each key.
 *
 * Threads:   the worker's own.
 * Ownership: none.
 * Errors:    a second command that fails is counted and logged.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_LIFETIME_H
#define TWINRING_PROXY_ROUTES_TYPES_LIFETIME_H

#include "proxy/routes/fan.h"

struct lifetime {
	int32_t seconds; /* 0: for ever; negative: expired */
	bool only_shorten;
};

/* True if such a command has a TTL that a route can change. */
bool lifetime_applies(const struct tree_route *t, const struct op_info *info);
/* memcached: returns `head` with this TTL. The result is stored in `out`. */
struct slice lifetime_put(struct lifetime l, const struct op_info *info, struct slice head,
			  struct scratch *out);
/* Like fan_ask(), with this TTL if the command has one. */
void lifetime_ask(struct fan *f, uint32_t child, enum fan_wait wait, struct lifetime l);
/* The handle_type.on_followed of a type that calls lifetime_ask(). */
void lifetime_on_followed(const struct fan *f, const struct request *req, const struct answer *a);

#endif

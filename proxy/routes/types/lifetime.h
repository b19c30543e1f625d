/* lifetime.h - lets route types such as ModifyExptimeRoute change the TTL of a write.
 *
 * A memcached request is rewritten with the new TTL. Most Redis commands have no argument for a
 * TTL, so after the write the proxy sends a second command for each key, to set the TTL.
 *
 * Threads:   the worker's own.
 * Ownership: none.
 * Errors:    if that second command fails, the failure is counted and logged.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_LIFETIME_H
#define TWINRING_PROXY_ROUTES_TYPES_LIFETIME_H

#include "proxy/routes/fan.h"

struct lifetime {
	int32_t seconds;   /* 0: no expiry; negative: the key expires at once */
	bool only_shorten; /* keep the client's own TTL if that is shorter */
};

/* True if this command has a TTL that a route can change. */
bool lifetime_applies(const struct tree_route *t, const struct op_info *info);
/* For memcached: returns the command line `head` with its TTL changed as `l` says. `out` provides
 * the memory for the result. */
struct slice lifetime_put(struct lifetime l, const struct op_info *info, struct slice head,
			  struct scratch *out);
/* Send the client's request to a child, as fan_ask() does, but change the request's TTL as `l`
 * says. If lifetime_applies() is false for the command, the request is sent unchanged. */
void lifetime_ask(struct fan *f, uint32_t child, enum fan_wait wait, struct lifetime l);
/* Handles the reply to the extra Redis command that sets the TTL. A route type that calls
 * lifetime_ask() must use this as its handle_type.on_followed. */
void lifetime_on_followed(const struct fan *f, const struct request *req, const struct answer *a);

#endif

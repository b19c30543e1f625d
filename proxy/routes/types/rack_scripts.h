/* rack_scripts.h - lets EVALSHA run only if every replica has the script.
 *
 * If the proxy knows a script's text, it loads the script on each server that needs it. An unknown
 * script may be in only some replicas. The client would then get -NOSCRIPT and retry with EVAL, and
 * those replicas would run the script twice. So the proxy first asks the key's server in each
 * replica, and remembers when all of them have the script.
 *
 * Threads:   any; what is remembered is atomic.
 * Ownership: part of a handle.
 * Errors:    the client gets -NOSCRIPT.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_RACK_SCRIPTS_H
#define TWINRING_PROXY_ROUTES_TYPES_RACK_SCRIPTS_H

#include "proxy/routes/types/rack_plan.h"

enum { RACK_SCRIPTS_PLACES = 1024 };

/* Zero it to start. */
struct rack_scripts {
	/* Each is a hash of a script's digest and of the servers that have it. */
	uint64_t found[RACK_SCRIPTS_PLACES];
};

/* Call it for an EVALSHA at the handle `t`. Returns false if the EVALSHA may run now. Returns true
 * if this module has taken the request; it sends it to `t` again if it may run. */
bool rack_scripts_take(const struct tree_route *t, struct rack_scripts *scripts,
		       const struct rack_plan *plan, struct request *req);

#endif

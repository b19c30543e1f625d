/* rack_scripts.h - lets EVALSHA run only if every replica has the script.
 *
 * The proxy loads a script that it knows on each server that needs it. Another script may be in
 * some replicas only; they would run it twice when the client tries again with EVAL. So the proxy
 * first asks the key's server in each replica, and remembers when all of them have the script.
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
	uint64_t found[RACK_SCRIPTS_PLACES]; /* hashes of a digest and the servers that have it */
};

/* For an EVALSHA at the handle `t`. False: it may run now. True: this module has taken the request,
 * and sends it to `t` again if it may run. */
bool rack_scripts_take(const struct tree_route *t, struct rack_scripts *scripts,
		       const struct rack_plan *plan, struct request *req);

#endif

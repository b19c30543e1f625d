/* rack_scripts.h - lets an EVALSHA run only if every replica has the script. Some routes send each
 * write to several children, which are called replicas here (rack_plan.h). Those routes use this
 * module.
 *
 * If the proxy knows a script's text, it loads the script on each server that needs it. But a
 * script whose text the proxy does not know may exist in only some replicas. Those replicas would
 * run it, while the client gets -NOSCRIPT from another replica. The client would retry with EVAL,
 * and the replicas that had the script would run it a second time. To prevent that, the proxy
 * first checks such a script: it sends SCRIPT EXISTS to the key's server in each replica. If all of
 * them have the script, the proxy remembers the result.
 *
 * Threads:   any; `found` is accessed atomically.
 * Ownership: a struct rack_scripts is part of its route.
 * Errors:    if a replica does not have the script, the client gets -NOSCRIPT.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_RACK_SCRIPTS_H
#define TWINRING_PROXY_ROUTES_TYPES_RACK_SCRIPTS_H

#include "proxy/routes/types/rack_plan.h"

enum { RACK_SCRIPTS_PLACES = 1024 };

/* A cache of successful checks. A zeroed struct is empty. */
struct rack_scripts {
	/* A slot records one check as a single hash. The hash combines the script's digest with the
	 * servers that were asked. */
	uint64_t found[RACK_SCRIPTS_PLACES];
};

/* Call it when an EVALSHA reaches the route `t`. Returns false if the EVALSHA may run now. Returns
 * true if this module has taken over the request. The module then either answers -NOSCRIPT, or
 * sends the request to `t` again after the check. */
bool rack_scripts_take(const struct tree_route *t, struct rack_scripts *scripts,
		       const struct rack_plan *plan, struct request *req);

#endif

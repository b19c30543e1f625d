/* unreached.h - tells the agent which servers of pools with a gutter this proxy cannot reach, and
 * takes the agent's verdicts on them.
 *
 * The verdict "cut off" says that other hosts still reach the server. The proxy then does not use
 * the gutter for that server: routes/gutter/gutter_way.h.
 *
 * Threads:   main only. The workers read the verdict in struct server_outage.
 * Ownership: the list is a new reference.
 * Errors:    none. A verdict on a server that the proxy reaches, or does not have, is ignored.
 */
#ifndef TWINRING_PROXY_PROCESS_UNREACHED_H
#define TWINRING_PROXY_PROCESS_UNREACHED_H

#include "proxy/process/state.h"

/* Returns {POOL: [ADDRESS]}, or NULL if there is no such server. */
json_t *unreached_list(const struct proxy *p);
/* Give or renew the verdict for 3 s, or withdraw it. */
void unreached_set_verdict(const struct proxy *p, const char *pool, const json_t *address,
			   bool is_cut_off);

#endif

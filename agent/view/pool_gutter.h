/* pool_gutter.h - finds out which servers of a pool are silent, with other servers standing in (the
 * "gutter"), and which deletes are pending. gutter_report.h describes what the pool's status gets.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none; members of another type count as missing.
 */
#ifndef TWINRING_AGENT_VIEW_POOL_GUTTER_H
#define TWINRING_AGENT_VIEW_POOL_GUTTER_H

#include "agent/view/view.h"

/* `reports`: the nodes below pools/P/gutter, each with "server" and "agent". `agents`: those of a
 * status. */
void pool_gutter_add_hosts(const struct pool_view *v, const json_t *reports, const json_t *agents,
			   json_t *pool);
/* As pool_gutter_add_hosts(), but from the traffic of this host's proxies for the pool `spec`. */
void pool_gutter_add_local(const struct pool_spec *spec, const json_t *traffic, json_t *pool);

#endif

/* fleet_query.h - how `slow` and `top` query the proxies of this host, and at the fleet.
 *
 * Threads:   one; calls block.
 * Ownership: the caller frees the paths. The document is a new reference.
 * Errors:    as in ctl.h.
 */
#ifndef TWINRING_AGENT_CTL_FLEET_QUERY_H
#define TWINRING_AGENT_CTL_FLEET_QUERY_H

#include "agent/ctl/ctl.h"
#include "agent/view/fleet_usage.h"

/* The control socket `socket`; or, if that is NULL, all in the run directory. */
void fleet_query_paths(const struct ctl *c, const char *socket, struct client_names *out);

/* As fleet_usage_read(), with this host's keys. The first call waits some seconds for hosts that
 * have not answered. End with fleet_usage_end(). */
enum ctl_exit fleet_query(struct ctl *c, struct fleet_usage *f, json_t **out);

#endif

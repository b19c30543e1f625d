/* fleet_query.h - how `slow` and `top` query the proxies of this host, and those of the fleet.
 *
 * Threads:   one; calls block.
 * Ownership: the caller frees the paths. The document is a new reference.
 * Errors:    as in ctl.h.
 */
#ifndef TWINRING_AGENT_CTL_FLEET_QUERY_H
#define TWINRING_AGENT_CTL_FLEET_QUERY_H

#include "agent/ctl/ctl.h"
#include "agent/view/fleet_usage.h"

/* The paths of the control sockets to query: `socket`, or all in the run directory if `socket` is
 * NULL. */
void fleet_query_paths(const struct ctl *c, const char *socket, struct client_names *out);

/* As fleet_usage_read(), but it includes this host's key names. The first call waits some seconds
 * for hosts that have not answered. End with fleet_usage_end(). */
enum ctl_exit fleet_query(struct ctl *c, struct fleet_usage *f, json_t **out);

#endif

/* fleet_query.h - how `twinringctl slow` and `twinringctl top` query the proxies of this host, and
 * those of the fleet.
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

/* Query the usage statistics of the fleet's hosts. *out gets the document that fleet_usage_read()
 * describes. Other hosts may hide key names in their answers; the key names of this host are always
 * shown.
 *
 * To refresh the figures, call this function again with the same `f`. The first call waits some
 * seconds for the hosts to answer; later calls do not wait. Call fleet_usage_end() after the last
 * call. */
enum ctl_exit fleet_query(struct ctl *c, struct fleet_usage *f, json_t **out);

#endif

/* local_status.h - implements `status` and `servers` for a host without a tree, by querying the
 * proxies of this host.
 *
 * Threads:   one; calls block.
 * Ownership: the caller ends *out with fleet_status_fini() in any case.
 * Errors:    they are printed, and returned as the exit code.
 */
#ifndef TWINRING_AGENT_CTL_LOCAL_STATUS_H
#define TWINRING_AGENT_CTL_LOCAL_STATUS_H

#include "agent/ctl/ctl.h"
#include "common/model/status/server_list.h"

/* True if the run directory has a control socket. */
bool local_status_has_proxies(const struct ctl *c);

enum local_rates { LOCAL_NO_RATES, LOCAL_WITH_RATES /* measuring request rates takes a second */ };

/* Query the proxies, and fill *out and *lists_out as local_report() does. If `socket` is NULL,
 * query all control sockets in the run directory. If `pool` is NULL, report all pools. If even one
 * proxy does not answer, the call fails, because that proxy's clients may get no answer either. */
enum ctl_exit local_status_read(struct ctl *c, const char *socket, const char *pool,
				enum local_rates rates, struct fleet_status *out,
				struct server_lists *lists_out);

#endif

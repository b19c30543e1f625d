/* local_status.h - `status` and `servers` when no tree is configured: they ask the proxies of this
 * host.
 *
 * Threads:   one; calls block.
 * Ownership: the caller releases *out in any case.
 * Errors:    they are printed, and returned as the exit code.
 */
#ifndef TWINRING_AGENT_CTL_LOCAL_STATUS_H
#define TWINRING_AGENT_CTL_LOCAL_STATUS_H

#include "agent/ctl/ctl.h"

/* True if the run directory has a control socket. */
bool local_status_has_proxies(const struct ctl *c);

enum local_rates { LOCAL_NO_RATES, LOCAL_WITH_RATES /* it takes a second */ };

/* *out: see local_report(). `socket` NULL: all sockets in the run directory. `pool` NULL: all
 * pools. A proxy that does not answer is an error, since its clients may get no answer either. */
enum ctl_exit local_status_read(struct ctl *c, const char *socket, const char *pool,
				enum local_rates rates, json_t **out);

#endif

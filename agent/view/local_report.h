/* local_report.h - reports the state of pools, as seen by this host's proxies. The report does not
 * use the tree (the shared configuration).
 *
 * `twinringctl top` and the agent's web page use this report. `twinringctl status` uses it if the
 * proxies have no agent, or if the tree is unreachable.
 *
 * Threads:   one; calls block.
 * Ownership: the caller ends the status with fleet_status_fini(). The lists are in its arena.
 * Errors:    a proxy that does not answer is left out.
 */
#ifndef TWINRING_AGENT_VIEW_LOCAL_REPORT_H
#define TWINRING_AGENT_VIEW_LOCAL_REPORT_H

#include "agent/store/store_client.h"
#include "common/model/status/fleet_status.h"
#include "common/model/status/server_list.h"

struct local_question {
	const struct client_names *paths; /* the paths of the proxies' control sockets */
	const char *pool;		  /* report only this pool; NULL for all */
	/* the proxies' traffic figures; ctlmsg.h has the format */
	const json_t *traffic;
	uint32_t timeout_ms;
	const char *store_problem; /* see struct fleet_status; it is borrowed, and may be NULL */
};

/* Fills and judges *out, and returns the servers of each of its pools. If several proxies serve a
 * pool, the pool's configuration is taken from the first one. */
struct server_lists local_report(const struct local_question *q, struct fleet_status *out);

#endif

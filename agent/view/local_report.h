/* local_report.h - reports the state of pools, as seen by this host's proxies. The report does not
 * use the tree (the shared configuration).
 *
 * `twinringctl top` and the agent's web page use this report. `twinringctl status` uses it if the
 * proxies have no agent, or if the tree is unreachable.
 *
 * Threads:   one; calls block.
 * Ownership: the document is a new reference.
 * Errors:    a proxy that does not answer is left out.
 */
#ifndef TWINRING_AGENT_VIEW_LOCAL_REPORT_H
#define TWINRING_AGENT_VIEW_LOCAL_REPORT_H

#include <jansson.h>

#include "agent/store/store_client.h"

struct local_question {
	const struct client_names *paths; /* the paths of the proxies' control sockets */
	const char *pool;		  /* report only this pool; NULL for all */
	/* the proxies' traffic figures; ctlmsg.h has the format */
	const json_t *traffic;
	uint32_t timeout_ms;
};

/* Returns a document with these members:
 * - "local_proxies": how many proxies have answered.
 * - "pools": in the format of status_json.h, so that status_text.h can print the document. It has
 *   only the facts that proxies know.
 * - "servers": one list for each pool, in the order of "pools". Each list has the format of
 *   servers_json().
 *
 * If several proxies serve a pool, the pool's configuration is taken from the first one. */
json_t *local_report(const struct local_question *q);

#endif

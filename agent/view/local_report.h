/* local_report.h - the state of pools as this host's proxies see it, without the tree.
 *
 * It serves `top`, proxies without an agent, and outages of the tree.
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
	const struct client_names *paths; /* of the control sockets */
	const char *pool;		  /* only this one; NULL: all */
	const json_t *traffic;		  /* see ctlmsg.h */
	uint32_t timeout_ms;
};

/* {"local_proxies": how many have answered, "pools", "servers"}. "pools" is as in status_json.h, as
 * far as proxies know it, so status_text.h can print the document. "servers" has one servers_json()
 * for each pool, in the same order. If several proxies serve a pool, the first one's version is
 * used. */
json_t *local_report(const struct local_question *q);

#endif

/* server_list.h - the servers of a pool with their shares, states and traffic, as a document.
 *
 * Threads:   one.
 * Ownership: returned documents are new references.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_SERVER_LIST_H
#define TWINRING_AGENT_VIEW_SERVER_LIST_H

#include "agent/view/view.h"

/* The servers of a pool, {"pool", "health", "requests_per_s", "errors_per_s", "hit_percent",
 * "servers": [{"server", "address", "weight", "share_percent", "next_share_percent", "state",
 * "since", "why", "traffic"}]}: a new reference. `status` is the pool in the document of
 * status_json.h. While keys move the list also has the servers that join. The state is up, failing
 * (it has a fault, or a proxy of this host does not use it now), out, returning, joining or
 * leaving. Counting the shares takes some milliseconds; `known`, an object, keeps them for the next
 * call, or is NULL.
 *
 * A Redis server also has "primary", "term", "protected", "why_unprotected", "needs_operator" and
 * "copies". A server may have "gutter", its entry of gutter_report.h, and "pod". */
json_t *servers_json(const struct pool_view *v, const json_t *traffic, const json_t *status,
		     json_t *known);
/* The same without copies, as a proxy has the servers in force. */
json_t *servers_of_proxy(const struct pool_spec *pool, const json_t *traffic, const json_t *status);

#endif

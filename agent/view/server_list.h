/* server_list.h - the servers of a pool with their shares, states and traffic, as a document.
 *
 * Threads:   one.
 * Ownership: returned documents are new references.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_SERVER_LIST_H
#define TWINRING_AGENT_VIEW_SERVER_LIST_H

#include "agent/view/view.h"

/* The servers of a pool, {"pool", "hit_percent", "servers": [{"server", "address", "weight",
 * "share_percent", "next_share_percent", "state", "since", "why", "traffic"}]}: a new reference.
 * While keys move it also has the servers that join. The state is up, failing (a proxy of this host
 * does not use it now), out, returning, joining or leaving. Counting the shares takes some
 * milliseconds; `known`, an object, keeps them for the next call, or is NULL.
 *
 * A Redis server also has "primary", "term", "protected", "why_unprotected", "needs_operator" and
 * "copies". They come from `copies`, which copies_view() has made, or which is NULL. */
json_t *servers_json(const struct pool_view *v, const json_t *traffic, const json_t *copies,
		     json_t *known);
/* Only the list of servers, as a proxy has them in force. */
json_t *servers_of_proxy(const struct pool_spec *pool, const json_t *traffic);

#endif

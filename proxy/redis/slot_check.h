/* slot_check.h - asks a node of a Redis Cluster whether it still has all its slots.
 *
 * A node answers SCAN and KEYS without a redirection, so the proxy may not know that slots have
 * begun to move. A key could then go to a node that is listed already. But if a node has all its
 * slots after its last page, and moves none, then it has listed all their keys.
 *
 * Threads:   the worker's own.
 * Ownership: none.
 * Errors:    the caller looks at the answer's error first.
 */
#ifndef TWINRING_PROXY_REDIS_SLOT_CHECK_H
#define TWINRING_PROXY_REDIS_SLOT_CHECK_H

#include "proxy/core/route.h"

/* False for other pools, and while slots are known to move: a listing has two rounds then. */
bool slot_check_is_needed(const struct route *leaf);
/* Sends `req` again, to the node `leaf`. The answer comes to `req->bottom`. */
void slot_check_send(const struct route *leaf, struct request *req);
/* False: the node may have left out keys. The main thread then asks for the slots. */
bool slot_check_passes(const struct route *leaf, const struct request *req, struct slice reply);

#endif

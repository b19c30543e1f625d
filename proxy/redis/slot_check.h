/* slot_check.h - after SCAN or KEYS, asks a node of a Redis Cluster whether it still has all its
 * slots.
 *
 * A node never answers SCAN or KEYS with MOVED or ASK, so the proxy may not know that slots have
 * begun to move. A key could then move from a node that is still to be scanned to one that has
 * already been scanned, and the scan would miss it. So the proxy checks each node after that node's
 * last reply to SCAN or KEYS. If the node still has all its slots, and none of them is migrating,
 * then the node has listed all keys of those slots.
 *
 * In the functions below, `leaf` is the route to the node.
 *
 * Threads:   the worker's own.
 * Ownership: none.
 * Errors:    if the request fails, the caller must handle that instead of calling
 *            slot_check_passes().
 */
#ifndef TWINRING_PROXY_REDIS_SLOT_CHECK_H
#define TWINRING_PROXY_REDIS_SLOT_CHECK_H

#include "proxy/core/route.h"

/* True if the pool is a Redis Cluster, and the proxy knows of no moving slots. If it knows that
 * slots are moving, SCAN and KEYS skip the check and visit each node twice. */
bool slot_check_is_needed(const struct route *leaf);
/* Reuses `req` to send CLUSTER NODES to the node `leaf`. The answer goes to `req->bottom`. */
void slot_check_send(const struct route *leaf, struct request *req);
/* Checks the node's reply to CLUSTER NODES. Returns false if the node may have left out keys. In
 * that case, this function also asks the main thread to read the slot map again. */
bool slot_check_passes(const struct route *leaf, const struct request *req, struct slice reply);

#endif

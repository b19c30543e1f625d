/* slot_check.h - after SCAN or KEYS, asks a node of a Redis Cluster whether it still has all its
 * slots.
 *
 * A node answers SCAN and KEYS without a redirection, so the proxy may not know that slots have
 * begun to move. A key could then move to a node that has already been listed, and be missed. But
 * if a node still has all its slots after its last page, and is moving none, then it has listed all
 * their keys.
 *
 * Threads:   the worker's own.
 * Ownership: none.
 * Errors:    the caller looks at the answer's error first.
 */
#ifndef TWINRING_PROXY_REDIS_SLOT_CHECK_H
#define TWINRING_PROXY_REDIS_SLOT_CHECK_H

#include "proxy/core/route.h"

/* False if the pool is not a Cluster. Also false while slots are known to move, because a listing
 * then visits each node twice instead. */
bool slot_check_is_needed(const struct route *leaf);
/* Reuses `req` to send CLUSTER NODES to the node `leaf`. The answer goes to `req->bottom`. */
void slot_check_send(const struct route *leaf, struct request *req);
/* Returns false if the node may have left out keys. The main thread is then asked to read the slot
 * map again. */
bool slot_check_passes(const struct route *leaf, const struct request *req, struct slice reply);

#endif

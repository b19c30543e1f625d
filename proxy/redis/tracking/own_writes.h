/* own_writes.h - supports CLIENT TRACKING NOLOOP, with which a client wants no invalidation for its
 * own writes.
 *
 * A report is an invalidation that a server sends to the proxy, on an extra connection called a
 * link. A report does not say who has written, and may stand for several writes. So the proxy reads
 * the key when the report comes. The client's invalidation is left out only if the key still has
 * the value that the client wrote. That value is known after SET, MSET, DEL and similar commands.
 * For other writes, foreseen_writes.h predicts the key's state with the script foresee_write.lua.
 *
 * Threads:   the worker's own.
 * Errors:    whenever the proxy is unsure, the client gets the invalidation.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_OWN_WRITES_H
#define TWINRING_PROXY_REDIS_TRACKING_OWN_WRITES_H

#include "proxy/redis/tracking/tracking_state.h"

/* Remember the value that `cmd` writes to the key with index `i` among its keys. Returns false if
 * that value is not known. */
bool own_writes_record(struct tracking *t, const struct command *cmd, uint32_t i);
/* Remember a write whose result is predicted. `state` is the hash of what foresee_write.lua should
 * return for the key after the write. */
void own_writes_record_state(struct tracking *t, struct slice key, uint64_t state);
/* Returns the hash of a value. If text.p is NULL, which stands for a missing key, the hash is 0. No
 * other hash is 0. */
uint64_t own_writes_digest(struct slice text);
/* Forget the client's write of the key. Call it when the client reads the key. The read may return
 * another client's value, which this client then caches. If the key later has the remembered value
 * again, this client must still get an invalidation. */
void own_writes_forget(struct tracking *t, struct slice key);
void own_writes_clear(struct tracking *t);
/* Call it when the link `l` has reported the key. If the client has recently written the key, this
 * function sends a read of the key and returns true. The client then gets an invalidation only if
 * the value differs from what it wrote. If the function returns false, the caller must invalidate
 * the key. */
bool own_writes_check(struct tracking *t, const struct report_link *l, struct slice key,
		      size_t prefix_bytes);

#endif

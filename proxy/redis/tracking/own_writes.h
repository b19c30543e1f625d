/* own_writes.h - NOLOOP: distinguishes a client's own write from the writes of others.
 * tracking_state.h defines the terms.
 *
 * A server's report does not say who has written, and may stand for several writes. So the proxy
 * reads the key when the report comes. It leaves out the invalidation only if the key still has the
 * value that the client wrote. That value is known after SET, MSET, DEL and similar commands. For
 * other writes, see foreseen_writes.h.
 *
 * Threads:   the worker's own.
 * Errors:    whenever the proxy is unsure, the client gets the invalidation.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_OWN_WRITES_H
#define TWINRING_PROXY_REDIS_TRACKING_OWN_WRITES_H

#include "proxy/redis/tracking/tracking_state.h"

/* Remember the value that `cmd` writes to its key number `i`. Returns false if that value is not
 * known. */
bool own_writes_note(struct tracking *t, const struct command *cmd, uint32_t i);
/* The client writes the key. Afterwards foresee_write.lua should return a text whose digest is
 * `state`. */
void own_writes_note_state(struct tracking *t, struct slice key, uint64_t state);
/* Returns 0 if text.p is NULL. */
uint64_t own_writes_digest(struct slice text);
/* Forget the client's write of the key. Call it when the client reads the key, because it may then
 * get another client's value. */
void own_writes_forget(struct tracking *t, struct slice key);
void own_writes_clear(struct tracking *t);
/* Call it when `l` has reported the key. Returns true if the key is being read to check the
 * client's own write; the client then gets a notice if the value differs. */
bool own_writes_check(struct tracking *t, const struct report_link *l, struct slice key,
		      size_t prefix_bytes);

#endif

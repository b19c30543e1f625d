/* own_writes.h - NOLOOP: distinguishes a client's own write from the writes of others.
 *
 * A server's report does not say who has written, and may stand for several writes. So the proxy
 * reads the key when the report comes. It keeps silent only if the key is as the client has left
 * it. That is known after SET, MSET, DEL and similar commands; for other writes see
 * foreseen_writes.h.
 *
 * Threads:   the worker's own.
 * Errors:    whenever the proxy is unsure, the client gets the invalidation.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_OWN_WRITES_H
#define TWINRING_PROXY_REDIS_TRACKING_OWN_WRITES_H

#include "proxy/redis/tracking/tracking_state.h"

/* `cmd` writes its key number `i`. False: its result is not known. */
bool own_writes_note(struct tracking *t, const struct command *cmd, uint32_t i);
/* The client writes the key. Then foresee_write.lua should return a text with this digest. */
void own_writes_note_state(struct tracking *t, struct slice key, uint64_t state);
/* 0: text.p is NULL. */
uint64_t own_writes_digest(struct slice text);
/* The client reads the key, and may get another value than its own. */
void own_writes_forget(struct tracking *t, struct slice key);
void own_writes_clear(struct tracking *t);
/* `l` has reported the key. True: it is being read, and the client gets a notice if it differs. */
bool own_writes_check(struct tracking *t, const struct report_link *l, struct slice key,
		      size_t prefix_bytes);

#endif

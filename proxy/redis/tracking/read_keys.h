/* read_keys.h - the keys that tracking clients have read, except with BCAST.
 *
 * A key's server must track it before the read is sent. Only then does it report a change that
 * comes right behind the read. All keys here are named as the servers know them.
 *
 * Keys are invalidated by name wherever possible. node-redis keeps a reply that is in flight when
 * "everything" is invalidated.
 *
 * Threads:   the worker's own.
 * Errors:    a key that is read without being tracked is invalidated right behind its reply. Beyond
 *            `tracking_max` the key that was unread for the longest time is invalidated.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_READ_KEYS_H
#define TWINRING_PROXY_REDIS_TRACKING_READ_KEYS_H

#include "proxy/redis/tracking/notices.h"

/* The client is going to read the key. True: a server was asked to track it. */
bool read_keys_prepare(struct tracking *t, const struct route *entry, struct slice key);
/* Until when a read should wait for that; 0: not at all. The answer resumes the client. */
uint64_t read_keys_awaited_until(const struct tracking *t, struct slice key);
/* The read begins now. */
void read_keys_on_read(struct tracking *t, struct slice key, bool by_script);
/* True if the client may have the key in its cache. With `beside_scripts`: not only from a script.
 */
bool read_keys_has(const struct tracking *t, struct slice key, bool beside_scripts);
void read_keys_forget(struct tracking *t, struct slice key);
/* These three only queue the invalidations, so any callback may call them. The first names the keys
 * that the client has read at `since_us` or later. */
void read_keys_invalidate(struct tracking *t, uint64_t since_us, enum notice_cause cause);
/* Names all keys, and then invalidates everything. */
void read_keys_invalidate_all(struct tracking *t, enum notice_cause cause);
/* Invalidates everything, as Redis does. Names only the keys whose replies are in flight. */
void read_keys_on_flush(struct tracking *t, enum notice_cause cause);
/* The worker has a new view, and the old one still exists. Invalidates the keys whose server has
 * changed. */
void read_keys_adopt(struct tracking *t);
/* True: the client may have had one of them in its cache. */
bool read_keys_clear(struct tracking *t);

#endif

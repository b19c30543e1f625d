/* read_keys.h - the keys that tracking clients have read, except with BCAST. tracking_state.h
 * defines the terms.
 *
 * A key's server must be tracking the key before the read is sent. Only then does it report a
 * change that comes right after the read. All keys here are named as the servers know them.
 *
 * Keys are invalidated by name wherever possible. The reason is node-redis: when all keys are
 * invalidated at once, it still caches a reply that is in flight.
 *
 * Threads:   the worker's own.
 * Errors:    a key that is read without being tracked is invalidated right after its reply. Beyond
 *            `tracking_max`, the least recently read key is invalidated.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_READ_KEYS_H
#define TWINRING_PROXY_REDIS_TRACKING_READ_KEYS_H

#include "proxy/redis/tracking/notices.h"

/* The client is about to read the key. Returns true if a server was asked to track it. */
bool read_keys_prepare(struct tracking *t, const struct route *entry, struct slice key);
/* Until when the read should wait for the server to track the key; 0: not at all. The server's
 * answer resumes the client. */
uint64_t read_keys_awaited_until(const struct tracking *t, struct slice key);
/* The read begins now. */
void read_keys_on_read(struct tracking *t, struct slice key, bool by_script);
/* True if the client may have the key in its cache. With `beside_scripts`, a key that only scripts
 * have read does not count. */
bool read_keys_has(const struct tracking *t, struct slice key, bool beside_scripts);
void read_keys_forget(struct tracking *t, struct slice key);
/* The next three functions only queue invalidations, so any callback may call them. This one
 * invalidates, by name, the keys that the client has read at `since_us` or later. */
void read_keys_invalidate(struct tracking *t, uint64_t since_us, enum notice_cause cause);
/* Invalidates each key by name, and then all keys at once. */
void read_keys_invalidate_all(struct tracking *t, enum notice_cause cause);
/* Invalidates all keys at once, as Redis does. Only the keys whose replies are in flight are also
 * invalidated by name. */
void read_keys_on_flush(struct tracking *t, enum notice_cause cause);
/* Call it when the worker has a new snapshot, while the old one still exists. Invalidates the keys
 * whose server has changed. */
void read_keys_adopt(struct tracking *t);
/* Forget all the client's keys. Returns true if the client may have had one of them in its
 * cache. */
bool read_keys_clear(struct tracking *t);

#endif

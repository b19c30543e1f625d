/* read_keys.h - remembers which keys a client with CLIENT TRACKING has read, and invalidates them
 * when they change. Clients with BCAST do not use this module.
 *
 * A server must be tracking a key before the client's read is sent. Only then does the server
 * report a change that comes right after the read. In this module, a key's name is the name on the
 * server: if the client's database is a key prefix, the name includes that prefix.
 *
 * An invalidation either names a key, or covers all keys at once. The proxy names the keys wherever
 * possible, because an invalidation of all keys is not always enough. If it reaches the client
 * library node-redis while a reply is in flight, node-redis still caches that reply.
 *
 * Threads:   the worker's own.
 * Errors:    if the server is not tracking a key when the read begins, the client gets the reply,
 *            immediately followed by an invalidation of that key. If the keys take more memory than
 *            `tracking_max`, the least recently read key is invalidated.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_READ_KEYS_H
#define TWINRING_PROXY_REDIS_TRACKING_READ_KEYS_H

#include "proxy/redis/tracking/invalidations.h"

/* Whether servers have been asked to track a key, and have not answered yet. */
enum key_question { QUESTION_NONE, QUESTION_OPEN, QUESTION_NEW /* this call has asked */ };

/* Asks the key's servers to track the key. Skips a server that already tracks it, or has a request
 * to do so in flight. Call this function before the client's read is sent. After
 * QUESTION_NEW, call trackers_send_batches(). */
enum key_question read_keys_prepare(struct tracking *t, const struct route *entry,
				    struct slice key);
/* Returns the time until which the read should wait for the server to track the key, or 0 if it
 * need not wait. The client resumes earlier when the server answers. */
uint64_t read_keys_awaited_until(const struct tracking *t, struct slice key);
/* Call it when the read begins. It records that the client may cache the key. */
void read_keys_on_read(struct tracking *t, struct slice key, bool by_script);
/* True if the client may have the key in its cache. If `beside_scripts` is set, reads inside
 * scripts are ignored, and only plain commands such as GET count. */
bool read_keys_has(const struct tracking *t, struct slice key, bool beside_scripts);
void read_keys_forget(struct tracking *t, struct slice key);
/* The next three functions only queue invalidations, so any callback may call them.
 * read_keys_invalidate() invalidates, by name, the keys that the client has read at `since_us` or
 * later. */
void read_keys_invalidate(struct tracking *t, uint64_t since_us, enum invalidation_cause cause);
/* Invalidates each key by name, and then all keys at once. */
void read_keys_invalidate_all(struct tracking *t, enum invalidation_cause cause);
/* Call it for FLUSHDB or FLUSHALL. Invalidates all keys at once, as Redis does. In addition, each
 * key whose reply is still in flight is invalidated by name. */
void read_keys_on_flush(struct tracking *t, enum invalidation_cause cause);
/* Call it when the worker has a new configuration (snapshot), while the old one still exists.
 * Invalidates the keys whose server has changed. */
void read_keys_adopt(struct tracking *t);
/* Forget all the client's keys. Returns true if the client may have had one of them in its
 * cache. */
bool read_keys_clear(struct tracking *t);

#endif

/* dump_drain.h - reads the rest of a memcached key dump that nobody needs any more.
 *
 * memcached 1.6.9 to 1.6.25 crashes if its client disconnects near the end of `lru_crawler
 * metadump`. So a connection that ends during a dump gives its socket to a *drain*, which discards
 * the remaining lines and then closes the socket.
 *
 * Threads:   the loop's.
 * Ownership: a drain owns its socket, and frees itself. Call dump_drains_finish() before the loop
 *            ends.
 * Errors:    a drain gives up if the connection breaks, is silent, or takes over a minute.
 */
#ifndef TWINRING_COMMON_CLIENT_DUMP_DRAIN_H
#define TWINRING_COMMON_CLIENT_DUMP_DRAIN_H

#include "common/base/slice.h"
#include "common/net/io.h"

/* A dump with more keys left is far from its end, so it is safe to disconnect. */
enum { DUMP_DRAIN_KEYS_MAX = 1000000 };

/* `received` was read from `fd` already, and begins at the start of a line. */
void dump_drain_begin(struct io_loop *loop, int fd, struct slice received, uint32_t silence_ms);
uint32_t dump_drains_count(const struct io_loop *loop);
/* Runs the loop until its drains have ended. Nothing else may use the loop any more. */
void dump_drains_finish(struct io_loop *loop);

#endif

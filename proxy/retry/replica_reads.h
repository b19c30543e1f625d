/* replica_reads.h - sends reads to replicas, for `reads: near` and `reads: replicas`. This is a
 * retry policy (queue.h): it keeps the client's read, and sends a copy, called a *try*, to one
 * instance after another.
 *
 * Routes always choose the primary. This module sees each request before it is sent to the primary,
 * and may take over a read. The read then tries the Redis instances in this order until one
 * answers: the preferred replicas (chosen by the option `reads`), the primary, and the other
 * replicas. A client always starts with the same replica, so that it does not see older data after
 * newer data.
 *
 * If a client has written within the last second, or watches keys with WATCH, the primary answers
 * all its reads. If a client writes while one of its reads is still in flight at a replica, that
 * read is sent again to the primary, ahead of the write. Otherwise the read could see the later
 * write.
 *
 * A client with CLIENT TRACKING must not cache a replica's reply, because a replica may still have
 * an old value after the primary has sent the invalidation. So when such a client sends a read
 * whose reply it may cache, its reads try the primary first for the next second.
 *
 * In a Redis Cluster, a read that misses at a replica is repeated at the primary. If no replica of
 * the Cluster's shard can answer a read, the read waits for a primary.
 *
 * Threads:   the worker's own.
 * Ownership: a retry queue holds the client's request until it is answered.
 * Errors:    if all instances fail, the read gets the last error.
 */
#ifndef TWINRING_PROXY_RETRY_REPLICA_READS_H
#define TWINRING_PROXY_RETRY_REPLICA_READS_H

#include "proxy/server/destination.h"

/* Call it before `req` is sent to the primary `d`. Returns true if this module takes the request,
 * which then gets exactly one answer later. */
bool replica_reads_take(struct dest *d, struct request *req);

#endif

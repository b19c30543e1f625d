/* replica_reads.h - the retry policy for `reads: near` and `reads: replicas`.
 *
 * Routes lead every request to the destination of the primary, which asks this module first. A read
 * tries the preferred replicas, then the primary, then the other replicas, until one answers. A
 * client keeps to one replica, so that its reads do not go back in time.
 *
 * The primary answers all reads of a client that has written within a second or watches keys. If a
 * client writes while a replica still owes it a reply, that read goes to the primary again, ahead
 * of the write: else it could see the later write.
 *
 * For a second after a tracked read, the reads of that client try the primary first.
 *
 * In a Redis Cluster the primary confirms each miss of a replica, and a read that no replica can
 * answer waits for a primary.
 *
 * Threads:   the worker's own.
 * Ownership: while instances are asked, a retry queue holds the client's request.
 * Errors:    if all instances fail, the read gets the last error.
 */
#ifndef TWINRING_PROXY_RETRY_REPLICA_READS_H
#define TWINRING_PROXY_RETRY_REPLICA_READS_H

#include "proxy/server/destination.h"

/* `req` is about to be sent to the primary `d`. True: it is taken, and exactly one answer comes
 * later. */
bool replica_reads_take(struct dest *d, struct request *req);

#endif

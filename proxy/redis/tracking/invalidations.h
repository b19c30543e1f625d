/* invalidations.h - queues the invalidations for a client with CLIENT TRACKING, and sends them at
 * the right moment.
 *
 * A report is an invalidation that a server sends to the proxy.
 *
 * Reports and replies use different connections. If a client reads a key and the key then changes,
 * the report can reach the proxy before the reply. If the invalidation were sent at once, the
 * client would cache the stale reply afterwards, and no further invalidation would come. So an
 * invalidation waits until the client has the replies to all commands that it has already sent. But
 * while the invalidation waits, the client may keep using an older value from its cache. So if
 * those replies are slow, the client also gets an early copy of the invalidation every
 * TRACKING_TICK_US.
 *
 * Threads:   the worker's own.
 * Errors:    if BCAST or scripts cause too many invalidations, the queued invalidations are
 *            replaced by one invalidation for all keys. A client that does not read its
 *            invalidations is disconnected.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_INVALIDATIONS_H
#define TWINRING_PROXY_REDIS_TRACKING_INVALIDATIONS_H

#include "proxy/redis/tracking/tracking_state.h"

#define INVALIDATE_CHANNEL "__redis__:invalidate"
#define ALL_KEYS	   SLICE("_\r\n") /* a RESP nil, which stands for all keys */

enum invalidation_cause {
	INVALIDATION_REPORTED,
	/* The proxy creates the invalidation itself, because of the command that the client is
	 * starting. For example, the command writes a key that the client may have cached. The
	 * invalidation is sent right after the command's reply. */
	INVALIDATION_OF_COMMAND,
	/* like INVALIDATION_OF_COMMAND; sent when the blocking command has ended */
	INVALIDATION_OF_WAIT,
};

/* Invalidate one key, or all keys. These two functions only queue the invalidation, so any callback
 * may call them. `key` is the name that the client uses, without its database's prefix. */
void invalidate_key(struct tracking *t, struct slice key, enum invalidation_cause cause);
void invalidate_all(struct tracking *t, enum invalidation_cause cause);
/* Returns the start time of the client's oldest unanswered request, or UINT64_MAX if there is
 * none. */
uint64_t invalidations_open_since_us(const struct tracking *t);
/* Finds the invalidations whose cause is INVALIDATION_OF_COMMAND, and puts each into the client's
 * queue of replies, directly after the reply to its command. Call it before the client's next
 * command begins. */
void invalidations_place(struct tracking *t);
/* Call it before the clients' output is sent. Writes the invalidations that are due. May close
 * clients. */
void invalidations_send(struct worker *w);

#endif

/* notices.h - queues invalidations (notices) for a client. tracking_state.h defines the terms.
 *
 * A server's report can overtake the reply to the read that it is about. So a notice waits until
 * the client has the replies to the commands that it has already sent. If those replies take long,
 * the client also gets a copy of the notice ahead of them.
 *
 * Threads:   the worker's own.
 * Errors:    if BCAST or scripts cause too many notices, they are replaced by one for all keys. A
 *            client that does not read its notices is closed.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_NOTICES_H
#define TWINRING_PROXY_REDIS_TRACKING_NOTICES_H

#include "proxy/redis/tracking/tracking_state.h"

#define INVALIDATE_CHANNEL "__redis__:invalidate"
#define ALL_KEYS	   SLICE("_\r\n") /* in place of a key */

enum notice_cause {
	NOTICE_REPORTED,
	NOTICE_OF_COMMAND, /* caused by the command that begins now; sent right after its reply */
	NOTICE_OF_WAIT,	   /* the same for a blocking command, whenever that command ends */
};

/* These two only queue the invalidation, so any callback may call them. `key` is as the client
 * names it. */
void notice_key(struct tracking *t, struct slice key, enum notice_cause cause);
void notice_all(struct tracking *t, enum notice_cause cause);
/* When the client's oldest request without a reply began; UINT64_MAX: there is none. */
uint64_t notices_open_since_us(const struct tracking *t);
/* Call it before the client's next command. Puts notices of NOTICE_OF_COMMAND among the replies. */
void notices_place(struct tracking *t);
/* Call it before the clients' output is sent. Writes the notices that are due. May close
 * clients. */
void notices_send(struct worker *w);

#endif

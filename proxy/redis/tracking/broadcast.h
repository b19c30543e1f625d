/* broadcast.h - CLIENT TRACKING with BCAST: servers report every change of the keys with certain
 * prefixes.
 *
 * A client listens to a link if the proxy passes the link's reports on to that client.
 *
 * For BCAST, all clients of a worker share at most two links to each server. On the first link, the
 * worker registers the prefixes of many clients. Redis refuses overlapping prefixes on one
 * connection. So if a client's prefix cannot be added to the first link, that client uses the
 * second link, which reports all keys. As in Redis, a client gets invalidations for every database
 * that it can SELECT, and not only for the current one.
 *
 * A client without BCAST may run a script that reads keys without declaring them in KEYS. The proxy
 * does not know those keys, so that client also listens to the second link (script_reads.h).
 *
 * If a pool reads from replicas, the replicas get links too. A replica lags, so it may still return
 * the stale value after the primary's report. The application may read the stale value from the
 * replica on another connection, and cache it. When the write reaches the replica, the replica's
 * own report invalidates that cached value.
 *
 * Threads:   the worker's own.
 * Errors:    when a link is lost, and again when it is back, its clients are told to invalidate
 *            everything. While the link is down, they may cache new replies, so this invalidation
 *            is repeated every TRACKING_TICK_US. But if no worker has had a reply from the server
 *            during that interval, the repetition is skipped.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_BROADCAST_H
#define TWINRING_PROXY_REDIS_TRACKING_BROADCAST_H

#include "proxy/redis/tracking/tracking_state.h"

/* Asks all servers that the client can reach to report these prefixes. Returns true if some server
 * has not confirmed that yet. */
bool broadcast_prepare(struct tracking *t, const struct key_prefixes *prefixes);
/* From this call on, the client gets the invalidations for t->prefixes. */
void broadcast_join(struct tracking *t);
/* Asks the server to report all keys. Returns true if the server has not confirmed that yet. */
bool broadcast_prepare_for_script(struct dest *d);
/* Call it when a client without BCAST runs a script on the server `d`. From then on, the client
 * gets an invalidation for every key that changes on `d` in the client's current database. This
 * ends when the client is next told to invalidate everything. If the server is not reporting all
 * keys at the time of the call, this function returns false instead. */
bool broadcast_join_for_script(struct tracking *t, struct dest *d);
void broadcast_leave(struct tracking *t);
/* Returns the link that delivers this server's reports to the client, or NULL. */
struct report_link *broadcast_link_to(const struct tracking *t, const struct dest *d);
/* Call it when the worker has a new configuration. Closes the links to servers that are no longer
 * in the configuration. All clients must have stopped listening to those links before this call. */
void broadcasts_adopt(struct worker *w);
void broadcasts_close(struct worker *w);

#endif

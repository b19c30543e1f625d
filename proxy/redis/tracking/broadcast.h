/* broadcast.h - CLIENT TRACKING with BCAST: servers report every change of the keys with certain
 * prefixes. tracking_state.h defines the terms.
 *
 * A worker has up to two links to a server for this, whatever the number of clients. The first link
 * has the prefixes of many clients. Redis refuses prefixes that overlap, so a client whose prefixes
 * conflict with those uses the second link, which reports all keys. As in Redis, a client gets
 * invalidations for all its databases.
 *
 * The replicas that a pool may read get links too. Another connection of the client can read a
 * stale value at a replica after the primary's report. The replica's own report then invalidates
 * that value.
 *
 * Threads:   the worker's own.
 * Errors:    when a link is lost, and again when it is back, its clients are told to invalidate
 *            everything. In between, they are told so again whenever the server has answered a
 *            request.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_BROADCAST_H
#define TWINRING_PROXY_REDIS_TRACKING_BROADCAST_H

#include "proxy/redis/tracking/tracking_state.h"

/* Asks the client's servers to report these prefixes. Returns true if some have not confirmed
 * yet. */
bool broadcast_prepare(struct tracking *t, const struct key_prefixes *prefixes);
/* The client gets invalidations for t->prefixes from now on. */
void broadcast_join(struct tracking *t);
/* Asks the server to report all keys. Returns true if it has not confirmed yet. */
bool broadcast_prepare_for_script(struct dest *d);
/* Give a client without BCAST invalidations for all keys of its current database at this server.
 * That lasts until the client is told to invalidate everything. Returns false if the server is not
 * reporting all keys now. */
bool broadcast_join_for_script(struct tracking *t, struct dest *d);
void broadcast_leave(struct tracking *t);
/* The link that delivers this server's invalidations to the client; NULL: there is none. */
struct report_link *broadcast_link_to(const struct tracking *t, const struct dest *d);
/* Drops the links to servers that are not in the worker's snapshot. No client listens to those. */
void broadcasts_adopt(struct worker *w);
void broadcasts_close(struct worker *w);

#endif

/* broadcast.h - BCAST: servers report every change of the keys with certain prefixes.
 *
 * A worker has up to two links to a server for this, whatever the number of clients. One has the
 * prefixes of many clients. Redis refuses prefixes that overlap, so a client whose prefixes do not
 * fit in uses the other link, which reports all keys. As in Redis, a client hears of all its
 * databases.
 *
 * The replicas that a pool may read get links, too. Another connection can read a stale value there
 * after the primary's report. The replica's own report then invalidates that value.
 *
 * Threads:   the worker's own.
 * Errors:    when a link is lost and when it is back, its clients are told to forget everything. In
 *            between they are told again whenever the server has answered a request.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_BROADCAST_H
#define TWINRING_PROXY_REDIS_TRACKING_BROADCAST_H

#include "proxy/redis/tracking/tracking_state.h"

/* Asks the client's servers for these prefixes. True: some have not answered yet. */
bool broadcast_prepare(struct tracking *t, const struct key_prefixes *prefixes);
/* The client gets invalidations for t->prefixes from now on. */
void broadcast_join(struct tracking *t);
/* Asks the server for all keys. True: it has not answered yet. */
bool broadcast_prepare_for_script(struct dest *d);
/* A client without BCAST hears of all keys of its present database at this server, until it is told
 * to forget everything. False: the server does not report them now. */
bool broadcast_join_for_script(struct tracking *t, struct dest *d);
void broadcast_leave(struct tracking *t);
/* The link that delivers this server's invalidations to the client; NULL: there is none. */
struct report_link *broadcast_link_to(const struct tracking *t, const struct dest *d);
/* Drops the servers that are not in the worker's view. No client listens to them. */
void broadcasts_adopt(struct worker *w);
void broadcasts_close(struct worker *w);

#endif

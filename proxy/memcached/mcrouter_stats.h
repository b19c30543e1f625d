/* mcrouter_stats.h - `stats` with the names that mcrouter has, for its exporters. A name that ends
 * in _count is a total; the same name without that is a rate per second.
 *
 * Threads:   the worker's own, unless a function says otherwise.
 */
#ifndef TWINRING_PROXY_MEMCACHED_MCROUTER_STATS_H
#define TWINRING_PROXY_MEMCACHED_MCROUTER_STATS_H

#include "proxy/session/client_state.h"

/* `stats GROUP` as mcrouter answers it; `ctx`: the client. */
void client_put_mcrouter_stats(void *ctx, struct slice group, struct scratch *out);
/* Call it once a second on the main thread, to compute the rates. */
void client_sample_mcrouter_stats(const struct worker_shared *shared, const struct snapshot *s);
/* The lines of `stats all`, for the files of --stats-root; on the main thread. */
void mcrouter_stats_put_all(const struct worker_shared *shared, const struct snapshot *s,
			    struct scratch *out);

#endif

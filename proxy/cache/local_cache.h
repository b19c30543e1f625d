/* local_cache.h - `local_cache`: a worker answers frequent reads itself.
 *
 * The cache is consulted after the server of a key has been chosen, so caching also works for
 * requests that come through a route. Keys that are moving to another server bypass the cache. When
 * the pool changes, an entry is kept if its key stays on the same server.
 *
 * An entry is served only while all of this is true:
 * - No write of its key has gone through this proxy since the entry was fetched
 *   (shared/write_stamps.h).
 * - Neither `max_age_ms` nor the key's TTL has expired, and no delayed `flush_all` is due.
 * - Redis: the server's invalidations are arriving.
 * - Redis: all invalidations caused by scripts sent through this proxy have arrived.
 * - Redis: the entry is not older than the client's other replies in the same MGET or pipeline
 *   (held_reads.h).
 * - All workers use the same configuration. An older configuration might have no local cache for
 *   the entry's key. A worker that still uses it would then write the key without telling the
 *   caches.
 *
 * Threads:   the worker's own.
 * Ownership: part of the worker.
 * Errors:    whenever the cache is unsure, the server answers.
 */
#ifndef TWINRING_PROXY_CACHE_LOCAL_CACHE_H
#define TWINRING_PROXY_CACHE_LOCAL_CACHE_H

#include "proxy/server/tracking/tracker.h"

/* Tells whether all workers use the same snapshot, which is one version of the configuration. The
 * fields are serial numbers of snapshots. The main thread writes them atomically. */
struct snapshot_progress {
	uint64_t newest;
	uint64_t drained; /* all requests that used older snapshots have finished */
};

struct local_caches {
	/* The worker sets the first four fields, and zeroes the rest. */
	struct trackers *trackers;
	const struct snapshot_progress *progress;
	uint32_t threads;
	/* True if the client has sent WATCH. */
	bool (*is_watching)(struct core *core, uint32_t client);

	uint64_t serial; /* the serial number of the snapshot that the worker uses */
	struct pool_cache *pools;
	/* `waiting` and `sent` are NULL until some pool has a cache. */
	struct waiting_reads *waiting;
	struct sent_requests *sent;
};

/* Adapts the caches to a new snapshot. `view` is the worker's view of that snapshot. Call this
 * while the old view still exists, and before trackers_adopt(). */
void local_caches_adopt(struct local_caches *all, struct snapshot_view *view, uint64_t serial);
void local_caches_on_second(struct local_caches *all);
void local_caches_close(struct local_caches *all);

#endif

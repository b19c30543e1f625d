/* local_cache.h - `local_cache`: a worker answers frequent reads itself.
 *
 * The cache sits between a pool's ring and its servers, so it also works below routes. Keys that
 * are moving to another server bypass it. When the pool changes, the keys whose server stays keep
 * their entries.
 *
 * An entry is served only while all of this is true:
 * - No write of its key has passed this proxy since it was fetched: shared/write_stamps.h.
 * - Neither `max_age_ms` nor the key's TTL has expired, and no delayed `flush_all` is due.
 * - Redis: the server's invalidations (the code says "reports") are arriving, and those caused by
 *   this proxy's last script have arrived.
 * - Redis: the entry is not older than the client's other replies in the same MGET or pipeline:
 *   held_reads.h.
 * - All workers use the same configuration, so that they all record their writes of the cached
 *   keys.
 *
 * Threads:   the worker's own.
 * Ownership: part of the worker.
 * Errors:    whenever the cache is unsure, the server answers.
 */
#ifndef TWINRING_PROXY_CACHE_LOCAL_CACHE_H
#define TWINRING_PROXY_CACHE_LOCAL_CACHE_H

#include "proxy/server/tracking/tracker.h"

/* Serial numbers of snapshots. Atomic; the main thread writes them. */
struct snapshot_progress {
	uint64_t newest;
	uint64_t drained; /* no request of an older snapshot is in flight */
};

struct local_caches {
	/* The worker sets these, and zeroes the rest. */
	struct trackers *trackers;
	const struct snapshot_progress *progress;
	uint32_t threads;
	/* True if the client has sent WATCH. */
	bool (*is_watching)(struct core *core, uint32_t client);

	uint64_t serial; /* of the worker's snapshot */
	struct pool_cache *pools;
	struct waiting_reads *waiting; /* this and `sent` are NULL until a pool has a cache */
	struct sent_requests *sent;
};

/* Call it when the worker has a new view (snapshot), while the old one still exists, and before
 * trackers_adopt(). */
void local_caches_adopt(struct local_caches *all, struct snapshot_view *view, uint64_t serial);
void local_caches_on_second(struct local_caches *all);
void local_caches_close(struct local_caches *all);

#endif

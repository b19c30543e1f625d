/* local_cache.h - `local_cache`: a worker answers frequent reads itself.
 *
 * The cache stands between a pool's ring and its servers, so it also works below routes. Keys that
 * are moving bypass it. When the pool changes, the keys whose server stays keep their entries.
 *
 * An entry is served only while all of this holds:
 * - no write of its key has passed this proxy since it was fetched: shared/write_stamps.h;
 * - neither `max_age_ms` nor the key's TTL is over, and no delayed `flush_all` is due;
 * - Redis: the server's reports arrive, and those of this proxy's last script are in;
 * - Redis: it is not older than the client's other replies of the same MGET or pipeline:
 *   held_reads.h;
 * - all workers stamp their writes by the same options.
 *
 * Threads:   the worker's own.
 * Ownership: part of the worker.
 * Errors:    whenever the cache is unsure, the server answers.
 */
#ifndef TWINRING_PROXY_CACHE_LOCAL_CACHE_H
#define TWINRING_PROXY_CACHE_LOCAL_CACHE_H

#include "proxy/server/tracking/tracker.h"

/* Snapshots by their serial numbers. Atomic; the main thread writes them. */
struct snapshot_progress {
	uint64_t newest;
	uint64_t drained; /* no request of an older snapshot is in flight */
};

struct local_caches {
	/* The worker sets these, and zeroes the rest. */
	struct trackers *trackers;
	const struct snapshot_progress *progress;
	uint32_t threads;
	bool (*is_watching)(struct core *core, uint32_t client); /* it has sent WATCH */

	uint64_t serial; /* of the worker's snapshot */
	struct pool_cache *pools;
	struct waiting_reads *waiting; /* NULL before the first cache, as is the next one */
	struct sent_requests *sent;
};

/* The worker has a new view, and the old one still exists. Call it before trackers_adopt(). */
void local_caches_adopt(struct local_caches *all, struct snapshot_view *view, uint64_t serial);
void local_caches_on_second(struct local_caches *all);
void local_caches_close(struct local_caches *all);

#endif

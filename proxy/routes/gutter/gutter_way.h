/* gutter_way.h - chooses a key's gutter server, and records pending deletes for the servers that
 * miss a write.
 *
 * A key's own server, its "home", is the server that the ring assigns to the key.
 *
 * Threads:   any worker. Another worker may mark a server down or up at any moment.
 * Ownership: `pool` is borrowed, and must have a gutter. During a ring change a pool has two
 *            versions; pass the one with the current ring.
 * Errors:    if the memory for pending deletes is full, a new pending delete is dropped, and
 *            counted in a metric.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_WAY_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_WAY_H

#include "proxy/routes/gutter/gutter_keys.h"

/* The most servers that are skipped in the search for a gutter server. There is a limit because
 * each write costs a pending delete for each skipped server. */
enum { GUTTER_SKIPPED_MAX = 8 };

struct gutter_way {
	/* The servers that the search has skipped. The first is the key's own server. Each of the
	 * others would have been the key's gutter server, but is unavailable too. */
	uint32_t skipped[GUTTER_SKIPPED_MAX];
	uint32_t skipped_count;
	uint32_t server; /* the gutter server; RING_NONE: there is none */
};

/* True if the server is down or ejected, has missed a flush, or may still run a write that has
 * timed out. */
bool gutter_is_unavailable(const struct pool_server *server);
struct gutter_way gutter_way_of(const struct server_pool *pool, struct slice key);
/* True if the gutter must not run this write, because it takes a lock that a stalled server may
 * hold. A silent server counts as stalled for `gutter_ms`, or until it refuses connections. */
bool gutter_withholds_lock(const struct server_pool *pool, struct core *core,
			   const struct gutter_key *k);
/* True if the gutter must not serve the key, because other hosts use a server for it from which
 * this host is cut off. That is the key's own server in either ring, or its gutter server. */
bool gutter_is_cut_off(const struct server_pool *pool, struct core *core, struct slice key);

/* Record a pending delete for the key's own server, which must exist. */
void gutter_record_key(const struct server_pool *pool, const struct core *core,
		       const struct gutter_key *k);
/* Call it after gutter_record_key(), before a write goes to the gutter server. Records a pending
 * delete for each server in way->skipped, because those servers miss the write. Returns false if
 * the disk has failed, so that the write must fail too. */
bool gutter_record_skipped(const struct server_pool *pool, const struct core *core,
			   const struct gutter_key *k, const struct gutter_way *way);
/* Call it after a failed write, which may not have reached any server. Records a pending delete for
 * the key's own server. If the key's own server is unavailable, the key's gutter value is stale
 * too, and also gets a pending delete.
 *
 * With gutter_is_cut_off(), other hosts go on using the key, and may store a newer session, a lock
 * or a counter in it. So only a delete gets a pending delete then, and that one is optional. */
void gutter_record_failed(const struct server_pool *pool, struct core *core,
			  const struct gutter_key *k);
/* The same for a write that a route sends to another pool. That write may be acknowledged, so it
 * always gets an ordinary pending delete. */
void gutter_record_rerouted(const struct server_pool *pool, const struct core *core,
			    struct slice key);
/* Call it when the gutter server `server` has confirmed a write of the key. Makes sure that the new
 * gutter value is deleted once the key's own server is in use again. */
void gutter_record_written(const struct server_pool *pool, struct slice key, uint32_t server);
/* Record that `server` has missed a flush. During a ring change, `server` may be in either ring.
 * Returns false if the disk has failed. */
bool gutter_record_flush(const struct server_pool *pool, const struct core *core,
			 const struct pool_server *server);

#endif

/* gutter_way.h - chooses a key's gutter server, and records pending deletes for the servers that
 * miss a write. gutter_gate.h defines the terms.
 *
 * Threads:   any worker. Another worker may mark a server down or up at any moment.
 * Ownership: `pool` is borrowed. It must have a gutter. During a ring change, pass the pool with
 *            the current ring, not the future one.
 * Errors:    if the memory for pending deletes is full, the lost delete is counted in a metric.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_WAY_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_WAY_H

#include "proxy/routes/gutter/gutter_keys.h"

/* A limit, because each write costs a pending delete for each skipped server. */
enum { GUTTER_SKIPPED_MAX = 8 };

struct gutter_way {
	/* The key's own server, followed by the unavailable servers that were passed over as its
	 * gutter server. */
	uint32_t skipped[GUTTER_SKIPPED_MAX];
	uint32_t skipped_count;
	uint32_t server; /* the gutter server; RING_NONE: there is none */
};

/* True if the server is down or ejected, has missed a flush, or may still run a write that has
 * timed out. */
bool gutter_is_unavailable(const struct pool_server *server);
struct gutter_way gutter_way_of(const struct server_pool *pool, struct slice key);

/* Record a pending delete for the key's own server. */
void gutter_record_key(const struct server_pool *pool, const struct core *core, struct slice key);
/* Before a write goes to the gutter server: record a pending delete for each skipped server. */
void gutter_record_skipped(const struct server_pool *pool, const struct core *core,
			   const struct gutter_key *k, const struct gutter_way *way);
/* Record pending deletes for a write that may have reached no server. If the key's own server is
 * unavailable, the key's gutter value gets one too. */
void gutter_record_failed(const struct server_pool *pool, const struct core *core,
			  struct slice key);
/* Call it when the gutter server has written the value. */
void gutter_record_written(const struct server_pool *pool, struct slice key, uint32_t server);
/* Record that `server` has missed a flush. It may belong to the current or the future ring. */
void gutter_record_flush(const struct server_pool *pool, const struct core *core,
			 const struct pool_server *server);

#endif

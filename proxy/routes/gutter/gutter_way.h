/* gutter_way.h - chooses a key's gutter server, and records pending deletes for the servers that
 * miss a write.
 *
 * Threads:   any worker. Another worker may mark a server down or up at any moment.
 * Ownership: `pool` has a gutter, and is the current ring.
 * Errors:    a pending delete that is lost is counted.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_WAY_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_WAY_H

#include "proxy/routes/gutter/gutter_keys.h"

enum { GUTTER_SKIPPED_MAX = 8 }; /* each skipped server gets a pending delete per write */

struct gutter_way {
	/* The key's own server, then other unavailable ones. */
	uint32_t skipped[GUTTER_SKIPPED_MAX];
	uint32_t skipped_count;
	uint32_t server; /* the gutter server; RING_NONE: there is none */
};

/* True if the server is down or ejected, or has a late write or a missed flush. */
bool gutter_is_unavailable(const struct pool_server *server);
struct gutter_way gutter_way_of(const struct server_pool *pool, struct slice key);

/* Record a pending delete for the key's own server. */
void gutter_record_key(const struct server_pool *pool, const struct core *core, struct slice key);
/* Before a write goes to the gutter server: record a pending delete for each skipped server. */
void gutter_record_skipped(const struct server_pool *pool, const struct core *core,
			   const struct gutter_key *k, const struct gutter_way *way);
/* The write may have reached no server. While the key's server is unavailable, its gutter value
 * must be deleted too. */
void gutter_record_failed(const struct server_pool *pool, const struct core *core,
			  struct slice key);
/* Call it when the gutter server has written the value. */
void gutter_record_written(const struct server_pool *pool, struct slice key, uint32_t server);
/* `server` may belong to either ring of the pool. */
void gutter_record_flush(const struct server_pool *pool, const struct core *core,
			 const struct pool_server *server);

#endif

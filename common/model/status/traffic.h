/* traffic.h - the traffic of a pool and its servers, as structs. common/net/ctlmsg.h makes the
 * document, and explains its members.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a struct points into the arena.
 * Errors:    none; a figure that nobody has measured is not known.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_TRAFFIC_H
#define TWINRING_COMMON_MODEL_STATUS_TRAFFIC_H

#include "common/model/document/schema.h"

/* What both pools and servers have. */
struct traffic_rates {
	struct maybe_integer requests_per_s, errors_per_s;
	struct maybe_integer request_bytes_per_s, response_bytes_per_s;
	struct maybe_integer latency_us, recent_p50_us, recent_p99_us;
};

/* usage/cache_figures.h */
struct local_cache_traffic {
	struct maybe_integer hit_percent;
	double hits_per_s, saved_bytes_per_s, bytes, limit_bytes;
	json_t *document;
};

struct pool_traffic {
	struct traffic_rates rates;
	struct maybe_integer hit_percent, clients;
	struct local_cache_traffic *local_cache;
	int64_t lost_deletes;
	json_t *servers;
};

struct server_traffic {
	struct traffic_rates rates;
	struct maybe_integer connections;
	bool marked_down;
	int64_t ejected_at_us;
	const char *primary;
	bool away, keeps_old_values; /* in a pool with a gutter */
	int64_t waiting_deletes;
	json_t *document; /* NULL: nothing was measured */
};

extern const struct schema pool_traffic_schema, server_traffic_schema;

/* `traffic` is the whole document, or NULL. */
struct pool_traffic traffic_of_pool(struct arena *a, const json_t *traffic, const char *pool);
struct server_traffic traffic_of_server(struct arena *a, const struct pool_traffic *pool,
					const char *server);

#endif

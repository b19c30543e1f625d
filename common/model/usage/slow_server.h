/* slow_server.h - adds up the reports about servers that are much slower than their peers, and puts
 * them into words.
 *
 * A proxy reports {POOL: {SERVER: SLOW}}. SLOW is {"since": MS, "mean_us", "peers_us"}. "mean_us"
 * is the mean latency of the slow server, and "peers_us" is that of the pool's faster servers.
 * After reports are merged, SLOW may also have "hosts". SERVER is normally the server's name. If
 * the slow process is a replica, or is at a new address to which the server is moving, SERVER is
 * NAME@ADDRESS.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed; structs and sentences are in the arena.
 * Errors:    none; members of another type count as missing.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_SLOW_SERVER_H
#define TWINRING_COMMON_MODEL_USAGE_SLOW_SERVER_H

#include "common/model/document/schema.h"

struct slow_server {
	const char *server;
	int64_t since_ms, mean_us, peers_us;
	struct texts hosts;
};

struct slow_servers {
	struct slow_server *items;
	size_t count;
};

extern const struct schema slow_server_schema;

/* `servers` is {SERVER: SLOW}, or NULL. */
struct slow_servers slow_servers_read(struct arena *a, const json_t *servers);

/* Add the {SERVER: SLOW} of one pool to `sum`, which has the same form. For each server, the sum
 * keeps the earliest "since" and the highest "mean_us". `host` is the host that has reported
 * `servers`, or "". */
void slow_servers_add(json_t *sum, const json_t *servers, const char *host);
/* As slow_servers_add(), for {POOL: {SERVER: SLOW}}. */
void slow_pools_add(json_t *sum, const json_t *pools, const char *host);

/* "s2 is slow: 267 ms for a request, other servers 0.25 ms, on web1" */
const char *slow_server_sentence(struct arena *a, const struct slow_server *slow);

#endif

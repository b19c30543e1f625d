/* key_servers.h - finds the servers that must report the changes of a key, for CLIENT TRACKING.
 *
 * `entry` is the route at which a client's requests enter. A view is the worker's current version
 * of the configuration.
 *
 * Threads:   the worker's own.
 * Ownership: results are valid as long as the view.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_KEY_SERVERS_H
#define TWINRING_PROXY_REDIS_TRACKING_KEY_SERVERS_H

#include "proxy/session/client_state.h"

enum { KEY_SERVERS_MAX = 4 };

/* These hashes cover the configuration of all databases that a client can select. If a hash differs
 * after a change of configuration, that change affects the client's tracked keys. */
struct key_digests {
	uint64_t names;	    /* covers the client's user, and the databases' pools and prefixes */
	uint64_t servers;   /* covers the routes, the rings and their servers */
	uint64_t placement; /* covers the same as `servers`, and the slots of a Redis Cluster */
};

/* Returns NULL if the keys behind `entry` can be tracked, or else the reason why not. */
const char *key_servers_obstacle(const struct route *entry);
/* Finds the servers at which the key can change, and returns their number. A key that is being
 * moved has two servers. Returns 0 if the key cannot be tracked. */
uint32_t key_servers_find(const struct snapshot_view *view, const struct route *entry,
			  struct slice key, struct dest *out[KEY_SERVERS_MAX]);
/* Calls `fn` for each server behind `entry`, except for ejected servers. One server may be visited
 * twice. */
void key_servers_each(const struct snapshot_view *view, const struct route *entry,
		      void (*fn)(struct dest *d, void *ctx), void *ctx);
struct key_digests key_servers_digests(const struct client_conn *c);

#endif

/* key_servers.h - which servers must report the changes of a client's keys.
 *
 * Threads:   the worker's own.
 * Ownership: results belong to the worker's newest view.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_KEY_SERVERS_H
#define TWINRING_PROXY_REDIS_TRACKING_KEY_SERVERS_H

#include "proxy/session/client_state.h"

enum { KEY_SERVERS_MAX = 4 };

/* Digests over all databases of a client, to detect changes. */
struct key_digests {
	uint64_t names;	    /* of the client's user, and of the databases' pools and prefixes */
	uint64_t servers;   /* of the routes, the rings and their servers */
	uint64_t placement; /* of the same, and the slots of a Cluster */
};

/* Returns NULL if the keys behind `entry` can be tracked, or else the reason why not. */
const char *key_servers_obstacle(const struct route *entry);
/* Find the servers at which the key can change; a moving key has two. Returns how many. 0 means
 * that no server can report the key. */
uint32_t key_servers_find(const struct snapshot_view *view, const struct route *entry,
			  struct slice key, struct dest *out[KEY_SERVERS_MAX]);
/* Calls fn for each server behind `entry` that is not ejected, perhaps twice. */
void key_servers_each(const struct snapshot_view *view, const struct route *entry,
		      void (*fn)(struct dest *d, void *ctx), void *ctx);
struct key_digests key_servers_digests(const struct client_conn *c);

#endif

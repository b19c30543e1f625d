/* key_servers.h - which servers must report the changes of a client's keys.
 *
 * Threads:   the worker's own.
 * Ownership: results belong to the worker's newest view.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_KEY_SERVERS_H
#define TWINRING_PROXY_REDIS_TRACKING_KEY_SERVERS_H

#include "proxy/session/client_state.h"

enum { KEY_SERVERS_MAX = 4 };

/* Of all databases of a client. */
struct key_digests {
	uint64_t names;	    /* its user, and what its databases are */
	uint64_t servers;   /* the routes, the rings and their servers */
	uint64_t placement; /* the same, and the slots of a Cluster */
};

/* NULL: keys behind `entry` can be tracked. Else the reason. */
const char *key_servers_obstacle(const struct route *entry);
/* The servers at which the key can change: two while it moves. Returns how many; 0: none answers.
 */
uint32_t key_servers_find(const struct snapshot_view *view, const struct route *entry,
			  struct slice key, struct dest *out[KEY_SERVERS_MAX]);
/* Calls fn for each server behind `entry` that is not ejected, perhaps twice. */
void key_servers_each(const struct snapshot_view *view, const struct route *entry,
		      void (*fn)(struct dest *d, void *ctx), void *ctx);
struct key_digests key_servers_digests(const struct client_conn *c);

#endif

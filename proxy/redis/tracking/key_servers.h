/* key_servers.h - which servers must report the changes of a client's keys.
 *
 * Threads:   the worker's own.
 * Ownership: results belong to the worker's newest view.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_KEY_SERVERS_H
#define TWINRING_PROXY_REDIS_TRACKING_KEY_SERVERS_H

#include "proxy/session/client_state.h"

enum { KEY_SERVERS_MAX = 4 };

/* NULL: keys behind `entry` can be tracked. Else the reason. */
const char *key_servers_obstacle(const struct route *entry);
/* The servers at which the key can change: two while it moves. Returns how many; 0: none answers.
 */
uint32_t key_servers_find(const struct snapshot_view *view, const struct route *entry,
			  struct slice key, struct dest *out[KEY_SERVERS_MAX]);
/* Calls fn for each server behind `entry` that is not ejected, perhaps twice. */
void key_servers_each(const struct snapshot_view *view, const struct route *entry,
		      void (*fn)(struct dest *d, void *ctx), void *ctx);
/* Changes with the client's user, and whenever a key of its databases may get another server. */
uint64_t key_servers_digest(const struct client_conn *c);

#endif

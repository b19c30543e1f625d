/* host_gutter.h - reports this host's pending deletes in the tree.
 *
 * While a cache server is silent, proxies send its keys to other servers (the "gutter"), and keep
 * deletes for it pending. In the JSON these deletes are called "notes". Agent A writes
 * pools/P/gutter/S/A if its proxies use the gutter for server S, have deletes pending for S, or
 * have lost such deletes.
 *
 * The node outlives the agent's session, so that the coordinator finds it when the host is gone. It
 * names the proxy processes that have pending deletes. The host's next agent reads it, and so
 * learns whether those processes have exited meanwhile. A node that says "lost" stays until the
 * coordinator deletes it.
 *
 * A proxy that is stopped saves its pending deletes. They count as lost only in these cases:
 * - No other proxy has taken them over within SAVED_DELETES_WAIT_S.
 * - The next proxy has not found them.
 * - Keys of their pool begin to move to other servers.
 *
 * Threads:   the loop's.
 * Ownership: borrows the follower. Free it after the store.
 * Errors:    the keeper repeats writes that fail.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_GUTTER_H
#define TWINRING_AGENT_FOLLOW_HOST_GUTTER_H

#include <jansson.h>

#include "agent/follow/follower.h"

struct host_gutter;

/* *topology is the one in force, or NULL. */
struct host_gutter *host_gutter_new(struct io_loop *l, const struct follower *host,
				    struct topology *const *topology);
/* Process a proxy's event "health". */
void host_gutter_take(struct host_gutter *h, const struct push_proxy *proxy, const json_t *event);
/* Call it when a proxy exits, for a new topology, and once a second. */
void host_gutter_update(struct host_gutter *h);
/* As mirror_changed(). */
void host_gutter_changed(struct host_gutter *h, const char *path);
/* Sets *h to NULL; does nothing for NULL. */
void host_gutter_free(struct host_gutter **h);

#endif

/* host_gutter.h - reports this host's pending deletes in the tree.
 *
 * While a cache server is silent, proxies send its keys to other servers (the "gutter"). If a
 * client writes such a key, the value on the silent server becomes stale. So the proxy keeps a
 * "pending delete" for the key, and sends that delete when the server returns. In the JSON these
 * deletes are called "notes".
 *
 * The node pools/POOL/gutter/SERVER/AGENT is one agent's report about one server. The agent writes
 * the node if its proxies use the gutter for that server, have pending deletes for the server, or
 * have lost such deletes.
 *
 * The node is not ephemeral, so the coordinator still finds it when the host is gone. The node
 * names the proxy processes that have pending deletes. When the agent restarts, it reads these
 * names, and checks whether one of the processes has exited meanwhile and so lost its deletes. If
 * deletes are lost, the node says "lost", and the coordinator flushes the server. A node that says
 * "lost" stays until the coordinator deletes it.
 *
 * A proxy keeps its pending deletes in a file too, for the next proxy. After its exit, these
 * deletes count as lost only in these cases:
 * - SAVED_DELETES_WAIT_S have passed since the exit, and no proxy has taken the deletes over.
 * - Before that time is up, the next proxy reports that it has not found the deletes.
 * - Keys of the pool begin to move to servers that the stopped proxy did not know of.
 *
 * Threads:   the agent's loop.
 * Ownership: borrows `host`. Free the struct after the store.
 * Errors:    none; host->keeper repeats writes to the tree that fail.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_GUTTER_H
#define TWINRING_AGENT_FOLLOW_HOST_GUTTER_H

#include <jansson.h>

#include "agent/follow/follower.h"

struct host_gutter;

/* `*topology` is the topology in force, and may be NULL. */
struct host_gutter *host_gutter_new(struct io_loop *l, const struct follower *host,
				    struct topology *const *topology);
/* Process the "health" event that a proxy has sent to the agent. */
void host_gutter_take(struct host_gutter *h, const struct push_proxy *proxy, const json_t *event);
/* Bring the nodes up to date. Call it when a proxy exits, when the topology changes, and once a
 * second. */
void host_gutter_update(struct host_gutter *h);
/* Call it when the tree reports a change of `path`, as for mirror_changed(). */
void host_gutter_changed(struct host_gutter *h, const char *path);
/* Sets *h to NULL; does nothing for NULL. */
void host_gutter_free(struct host_gutter **h);

#endif

/* host_gutter.h - writes pools/P/gutter/S/A: this host's proxies have sent a server's keys to the
 * gutter, have deletes for it, or have lost such deletes.
 *
 * The node outlives the agent's session, so that the coordinator finds it when the host is gone. It
 * names the processes that have pending deletes. The next agent of the host reads it, and so learns
 * whether they have exited meanwhile. A node that says "lost" stays until the coordinator deletes
 * it.
 *
 * A proxy that is stopped saves its deletes. They are lost only if no other proxy has taken them
 * after SAVED_DELETES_WAIT_S, if the next proxy has not found them, or if keys of their pool begin
 * to move to other servers.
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
/* Takes the event "health" of a proxy. */
void host_gutter_take(struct host_gutter *h, const struct push_proxy *proxy, const json_t *event);
/* Call it when a proxy exits, for a new topology, and once a second. */
void host_gutter_update(struct host_gutter *h);
/* As mirror_changed(). */
void host_gutter_changed(struct host_gutter *h, const char *path);
/* Sets *h to NULL; does nothing for NULL. */
void host_gutter_free(struct host_gutter **h);

#endif

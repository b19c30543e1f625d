/* cut_off.h - finds out whether this host is cut off from a server that other hosts reach, and
 * tells its proxies.
 *
 * Such a host must not use the gutter: no other host would see its writes, and it would not see
 * theirs. So the agent reports each server that one of its proxies cannot reach. The agents of
 * other hosts probe that server, and answer the report (health/outage_nodes.h). For each answer,
 * the proxies get the *verdict* "cut off", which they drop by themselves unless it is renewed.
 *
 * There is no verdict while more than half of the hosts that use the pool report the server,
 * because a server can pass probes and still fail all clients.
 *
 * This module also runs the agent's witness (health/witness.h), which reads the same nodes.
 *
 * Threads:   the agent's loop.
 * Ownership: borrows `host`. Free the struct after the store.
 * Errors:    none. Without a connection to the tree there are no reports, and so no verdicts.
 */
#ifndef TWINRING_AGENT_FOLLOW_CUT_OFF_H
#define TWINRING_AGENT_FOLLOW_CUT_OFF_H

#include <jansson.h>

#include "agent/follow/follower.h"

struct cut_off;

/* `*topology` is the topology in force, and may be NULL. */
struct cut_off *cut_off_new(struct io_loop *l, const struct follower *host,
			    struct topology *const *topology);
/* Process the "health" event that a proxy has sent to the agent. */
void cut_off_take(struct cut_off *c, const struct push_proxy *proxy, const json_t *event);
/* Call it when the topology or the connection to the tree changes. */
void cut_off_update(struct cut_off *c);
/* Call it once a second. It withdraws the reports of proxies that have exited. */
void cut_off_check(struct cut_off *c);
/* Call it when the tree reports a change of `path`, as for mirror_changed(). */
void cut_off_changed(struct cut_off *c, const char *path);
/* Sets *c to NULL; does nothing for NULL. */
void cut_off_free(struct cut_off **c);

#endif

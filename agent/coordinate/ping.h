/* ping.h - lets `twinringctl status` check that the coordinator is alive.
 *
 * The coordinator's session is no proof, because a restarted ZooKeeper restores its old sessions
 * with their nodes. So the coordinator keeps the ephemeral node PING_PATH empty.
 * view/coordinator_ping.h writes to it, and waits until it is empty again.
 *
 * Threads:   the loop's.
 * Ownership: borrows the store, which must be freed first.
 * Errors:    a call that fails is made again after the next change, or the next connection.
 */
#ifndef TWINRING_AGENT_COORDINATE_PING_H
#define TWINRING_AGENT_COORDINATE_PING_H

#include "agent/store/store.h"

struct ping {
	struct store *store; /* the election's */
	bool is_elected;
};

/* The agent is the coordinator now, or no longer. */
void ping_elect(struct ping *p, bool is_elected);
/* Call it when the tree reports a change of `path`. */
void ping_changed(struct ping *p, const char *path);

#endif

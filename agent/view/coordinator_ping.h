/* coordinator_ping.h - checks through the tree whether the coordinator is alive.
 *
 * The caller writes a "question" into the empty node PING_PATH. A live coordinator answers by
 * making the node empty again (coordinate/ping.h).
 *
 * Threads:   one; the call blocks for some seconds if there is no answer.
 * Ownership: the client is borrowed.
 * Errors:    none. If the question cannot be written, the coordinator does not count as silent.
 */
#ifndef TWINRING_AGENT_VIEW_COORDINATOR_PING_H
#define TWINRING_AGENT_VIEW_COORDINATOR_PING_H

#include "agent/store/store_client.h"

#define PING_PATH "lock/ping"

/* Ask the coordinator, and return true if no answer comes in time. PING_PATH is ephemeral. If that
 * node disappears during the wait, for example because the coordinator has lost its session, the
 * result is false. */
bool coordinator_is_silent(struct store_client *c);

#endif

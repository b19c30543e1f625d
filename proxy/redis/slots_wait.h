/* slots_wait.h - pauses a client until the proxy has the slot map of a Redis Cluster.
 *
 * While the map is unknown, a request with keys waits in the retry queue of its slot
 * (retry/slot_policy.h). WATCH and the commands that go to all shards have no such queue. A client
 * that sends one of these commands is paused instead. The pause has the same time limit as the wait
 * in a retry queue.
 *
 * Threads:   the worker's own.
 * Ownership: the state of a wait is freed when the command continues or the client closes.
 * Errors:    none. When the time limit is reached, the command continues, and fails because there
 *            is no slot map.
 */
#ifndef TWINRING_PROXY_REDIS_SLOTS_WAIT_H
#define TWINRING_PROXY_REDIS_SLOTS_WAIT_H

#include "proxy/session/client_state.h"

/* Call it for WATCH, or for a command that goes to all shards. Returns true if the caller must
 * pause the client, which resumes later. */
bool client_awaits_slots(struct client_conn *c, const struct command *cmd);
void client_end_slots_wait(struct client_conn *c);
/* Call it when the worker has a new configuration, which may include the slot map. */
void slots_waits_adopt(const struct worker *w);

#endif

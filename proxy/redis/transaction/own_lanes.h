/* own_lanes.h - lends private server connections to clients, for WATCH and WAIT.
 *
 * These commands depend on the state of their connection, so they cannot use the shared
 * connections. A lane ("own lane" in server/base/dest.h) is a set of connections, one to each
 * server, which is used by only one client at a time. A guard is a client's state for WATCH
 * (watch.h).
 *
 * A worker starts with a limit of 32 lanes. That is enough for many clients, because most clients
 * give a lane back within a few round trips. A client that finds no free lane waits in a queue.
 * While the queue stalls or moves slowly, the worker adds lanes, up to `watch_max`. The worker
 * never takes a lane away from a client. The connections of a lane stay open for the next client.
 * They close when the lane has been idle for a minute or two.
 *
 * Threads:   the worker's own.
 * Ownership: the state is worker.watches. Guards are borrowed.
 * Errors:    a request for a lane returns NO_LANE if the limit is reached.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_OWN_LANES_H
#define TWINRING_PROXY_REDIS_TRANSACTION_OWN_LANES_H

#include "proxy/session/client_state.h"

enum { NO_LANE = UINT16_MAX };

void own_lanes_init(struct worker *w);
void own_lanes_fini(struct worker *w);

/* Returns true if the client has to wait for a lane. The client is then in the queue, and is
 * resumed when its turn has come. */
bool own_lanes_must_wait(struct client_conn *c);
/* Removes the client from the queue. Does nothing if the client is not queued. */
void own_lanes_forget(struct client_conn *c);

/* Lend a lane to `g` without waiting. Returns NO_LANE if `watch_max` lanes are in use. */
uint32_t own_lanes_lend(struct worker *w, struct guard *g);
/* Lends a lane even beyond `watch_max`, so it never fails. It is for a client that already has a
 * lane, and needs a second one during EXEC. */
uint32_t own_lanes_lend_spare(struct worker *w, struct guard *g);
void own_lanes_give_back(struct worker *w, uint32_t lane);

/* Call once a second: closes the connections of lanes that are not needed any more. */
void own_lanes_trim(struct worker *w, uint32_t now_s);

#endif

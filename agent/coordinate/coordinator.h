/* coordinator.h - the elected agent's work: it applies specs, ejects servers, and takes pools from
 * ring to ring.
 *
 * It keeps nothing that is not in the tree. In each pass it reads the tree through the mirror,
 * decides, and writes at most one change per pool, whose last write is a compare-and-set of
 * pools/P/state. A successor, or this one after a restart, does the same from the same nodes.
 * pools/P/status says why a spec is refused, and what a pool waits for.
 *
 * coordinator.c only says in which order its parts run: options, barrier, ejector, walker; see
 * managed_pool.h.
 *
 * Threads:   the agent's loop.
 * Ownership: the store is borrowed.
 * Errors:    what cannot be written is decided anew in the next pass.
 */
#ifndef TWINRING_AGENT_COORDINATE_COORDINATOR_H
#define TWINRING_AGENT_COORDINATE_COORDINATOR_H

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/notify/agent_metrics.h"

struct coordinator;

struct coordinator *coordinator_new(struct io_loop *l, struct store *s, const char *agent_id,
				    const struct coordinator_times *times,
				    const struct coordinator_events *events);
void coordinator_elect(struct coordinator *c, bool elected);
void coordinator_session(struct coordinator *c, enum store_session session);
/* The store says that `path` changed. */
void coordinator_changed(struct coordinator *c, const char *path);
/* Set the gauges that only a coordinator knows. Does nothing while another agent is elected. */
void coordinator_observe(const struct coordinator *c, struct agent_metrics *m);
/* {POOL: {SERVER: true}} for servers with replicas of which no copy is in use, and for
 * ejector_awaited(): a new reference. */
json_t *coordinator_unreached(const struct coordinator *c);
void coordinator_free(struct coordinator **c);

#endif

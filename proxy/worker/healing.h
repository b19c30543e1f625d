/* healing.h - connects a worker to routes/heal, which repairs racks that have missed writes. It
 * tells routes/heal which routes write to racks.
 *
 * A *view* is a worker's snapshot of the topology, together with its connections.
 *
 * Threads:   the worker's own.
 * Ownership: none.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_WORKER_HEALING_H
#define TWINRING_PROXY_WORKER_HEALING_H

#include "proxy/session/worker_state.h"
#include "proxy/spool/spool.h"

/* Call it for each new view, while the previous one still exists. */
void healing_adopt(struct worker *w);
/* Send a batch of deletes from the spool, a queue on disk. The deletes are for a server that was
 * down, and has missed writes of these keys. If a key's value is the same as in the other racks,
 * the key is not deleted. */
void healing_replay(struct worker *w, struct spool_batch *b);

#endif

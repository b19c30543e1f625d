/* healing.h - tells routes/heal which racks the worker's newest view (snapshot) has.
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
/* Send a batch of spooled deletes. A key is not deleted if it is equal in the other replicas. */
void healing_replay(struct worker *w, struct spool_batch *b);

#endif

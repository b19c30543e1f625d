/* healing.h - tell routes/heal which racks the worker's newest view has.
 *
 * Threads:   the worker's own.
 * Ownership: none.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_WORKER_HEALING_H
#define TWINRING_PROXY_WORKER_HEALING_H

#include "proxy/session/worker_state.h"
#include "proxy/spool/spool.h"

/* For each new view, while the one before still exists. */
void healing_adopt(struct worker *w);
/* Send queued deletes. They skip keys that are equal in the other replicas. */
void healing_replay(struct worker *w, struct spool_batch *b);

#endif

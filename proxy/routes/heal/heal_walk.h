/* heal_walk.h - find the keys for a job, and give them to batches.
 *
 * The worker that has a store's lease does all its jobs. One walk goes through the notes that name
 * the store, and one through the reports. The third fills or compares it: it goes through the keys
 * of all racks, takes those that the store owns, and then deletes the store's mark. Where agents
 * may have moved keys, a walk that moves their notes comes before all these.
 *
 * Threads:   the first worker's own.
 * Ownership: the walks are part of the healer.
 * Errors:    a walk that has left something out is repeated.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_WALK_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_WALK_H

#include "proxy/routes/heal/healer.h"

void walks_on_tick(struct healer *h);

#endif

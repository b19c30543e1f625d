/* heal_walk.h - find the keys to mend, and give them to batches.
 *
 * One walk goes through the notes whose lease this worker has. The other compares a store that has
 * restarted: it goes through the keys of all racks, takes those that the store owns, and then
 * deletes the store's mark.
 *
 * Threads:   the worker's own.
 * Ownership: both walks are part of the healer.
 * Errors:    a walk that has left something out is repeated.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_WALK_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_WALK_H

#include "proxy/routes/heal/healer.h"

void walks_on_tick(struct healer *h);

#endif

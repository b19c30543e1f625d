/* heal_walk.h - scans for the keys that a job must handle, and passes them to batches.
 *
 * The worker that has a server's lease does all its jobs. One walk goes through the hints that name
 * the server, and one through the reports. The third fills or compares it: it goes through the keys
 * of all racks, takes those that the server owns, and then deletes the server's mark. Where agents
 * may have moved keys, a walk that moves their hints runs first.
 *
 * Threads:   the first worker's own.
 * Ownership: the walks are part of the healer.
 * Errors:    a walk that has skipped something is repeated.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_WALK_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_WALK_H

#include "proxy/routes/heal/healer.h"

void walks_on_tick(struct healer *h);

#endif

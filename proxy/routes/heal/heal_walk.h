/* heal_walk.h - scans for the keys that a job must handle, and passes them to batches. Such a scan
 * is called a walk. healer.h defines the other terms.
 *
 * The worker that has a server's lease runs all walks for that server:
 * - One walk goes through the hints about the server.
 * - One walk goes through the reports about the server.
 * - One walk fills or compares the server. It scans the keys of all racks, handles those that the
 *   server owns, and then deletes the server's mark.
 * If agents may have moved keys to other servers, another walk runs first, and moves the hints of
 * those keys too.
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

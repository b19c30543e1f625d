/* heal_walk.h - scans for the keys that need healing, and passes them on in batches (heal_batch.h).
 * Such a scan is called a walk.
 *
 * Only one proxy heals a server: the proxy that holds the server's lease. That proxy runs three
 * walks for the server:
 * - One walk goes through the hints about the server.
 * - One walk goes through the reports about the server.
 * - One walk fills or compares the server. It scans the keys in all racks, and processes the keys
 *   that belong to this server. Then it deletes the server's mark.
 * After a ring change, hints may be left on the former servers of their keys. These hints are
 * called strays. A fourth walk moves the strays to the keys' new servers. It runs before the other
 * three.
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

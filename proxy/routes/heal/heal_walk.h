/* heal_walk.h - scans for the keys that need healing, and passes them on in batches (heal_batch.h).
 * Such a scan is called a walk.
 *
 * Terms (healer.h has more):
 * - A rack is a pool that holds one replica of each key. A set of racks is a bit mask.
 * - The target is the rack or server that is being healed. Its keys are copied from a source.
 * - A hint, as in hinted handoff, says that a rack has missed a write of a key. It is stored on a
 *   server that has the write, the hint's holder.
 * - A report is a hint that healing could not resolve.
 * - A flag replaces hints that a server could not store. It says that a rack may have missed a
 *   write of any of that server's keys.
 * - A mark on a server says that the server must be filled (it gets all its keys from other racks)
 *   or compared (its keys are checked against other racks).
 * - A server is ready if it is up, and healing may read and write its keys.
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

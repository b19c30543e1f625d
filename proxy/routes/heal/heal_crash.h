/* heal_crash.h - creates hints for the writes that were in flight when a proxy crashed. Each proxy
 * lists such writes in a file, its journal (heal_journal.h).
 *
 * The journal records which replicas had confirmed each write. Normally those replicas become the
 * holders of the new hints, and the other replicas are repaired from them. That is safe only if all
 * nodes run healing. While the crashed node was down, a node without healing may have written the
 * key again, without leaving a hint. A repair would then undo that newer write. So the proxy first
 * asks all other nodes whether they heal. If any node does not heal, the new hints cause no repair,
 * and only mark replicas as unverified.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_CRASH_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_CRASH_H

#include "proxy/routes/heal/healer.h"

/* Look for the journals of dead proxies, and turn their entries into hints. */
void crashes_scan(struct healer *h);

#endif

/* heal_crash.h - creates hints for the writes that were in flight when a proxy crashed.
 *
 * The replicas that had confirmed such a write are its sources. But a node that does not heal may
 * have written the key since, without a hint for the crashed node's server. So the proxy first asks
 * all other nodes. Unless every node that answers heals, the hints only mark replicas as
 * unverified.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_CRASH_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_CRASH_H

#include "proxy/routes/heal/healer.h"

void crashes_look(struct healer *h);

#endif

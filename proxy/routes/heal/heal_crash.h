/* heal_crash.h - creates hints for the writes that were in flight when a proxy crashed. The writes
 * come from that proxy's journal (heal_journal.h). healer.h defines the terms.
 *
 * The replicas that had confirmed such a write become the sources for repairing the others. That is
 * safe only if all nodes heal: a node that does not heal may have written the key since, and has
 * left no hint that the crashed node's server missed its write. So the proxy first asks all other
 * nodes whether they heal. If one of them does not, the hints only mark replicas as unverified.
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

/* heal_in_flight.h - tells the servers about writes that are still in flight to some rack.
 *
 * Suppose that rack A has run a write. The same write may reach rack B half a minute later, or
 * never. Until the write fails, no hint says that B has missed it. So a repair that copies from B
 * to A would undo the write. To prevent that, the worker watches for late writes: those that have
 * been in flight for 250 ms. When the write becomes late, the worker tells the key's servers in the
 * other racks that B has not answered yet. Repairs (heal_batch.c) do not use B until the write has
 * been answered or has failed.
 *
 * Threads:   the worker's own.
 * Ownership: the writes belong to their requests.
 * Errors:    if a worker dies, the servers forget its late writes after 10 s.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_IN_FLIGHT_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_IN_FLIGHT_H

#include "proxy/routes/heal/healer.h"

void in_flight_on_tick(struct healer *h);

#endif

/* heal_in_flight.h - tells the servers about writes that are still in flight to some rack.
 *
 * A write that replica A has run may reach replica B half a minute later, or never. Meanwhile no
 * hint says that B has missed the write, so a repair that copies from B would undo it. Therefore,
 * once a write has been in flight for a tick (250 ms), the worker tells the other servers which
 * racks have not answered yet. heal_batch.c does not use those racks.
 *
 * Threads:   the worker's own.
 * Ownership: the writes belong to their requests.
 * Errors:    a server forgets what a dead worker has told it after 10 s.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_IN_FLIGHT_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_IN_FLIGHT_H

#include "proxy/routes/heal/healer.h"

void in_flight_on_tick(struct healer *h);

#endif

/* heal_in_flight.h - tells the servers about writes that are still in flight to some rack.
 *
 * A write that one replica has run may reach another replica half a minute later, or never. Until
 * then no hint says that the second replica has missed it, and a repair from that replica would
 * undo the write. So a worker tells the other servers about each write that has been in flight for
 * a tick, and heal_batch.c does not use those racks.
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

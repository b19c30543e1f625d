/* heal_open.h - tell the stores of the writes that still wait for some rack.
 *
 * A write that one copy has run may reach another one half a minute later, or never. Until then no
 * note says that this copy lacks it, and a mend from there would undo the write. So a worker tells
 * the other stores of each write that is open for a tick. heal_batch.c leaves such racks alone.
 *
 * Threads:   the worker's own.
 * Ownership: the writes belong to their requests.
 * Errors:    a store forgets what a dead worker has told it after 10 s.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_OPEN_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_OPEN_H

#include "proxy/routes/heal/healer.h"

void open_writes_on_tick(struct healer *h);

#endif

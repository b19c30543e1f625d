/* heal_status.h - what operators see of the polls: the gauges, and whether the node is ready.
 *
 * Threads:   the first worker.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_STATUS_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_STATUS_H

#include "proxy/routes/heal/healer.h"

void status_set_gauges(const struct healer *h, uint32_t rack);

/* The node or its store has started. For a minute at most, the node is not ready while its store is
 * mended and compared. */
void status_begin_catch_up(struct healer *h);
void status_set_readiness(struct healer *h);

#endif

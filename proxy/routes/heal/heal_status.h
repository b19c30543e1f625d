/* heal_status.h - publishes the state of healing as gauges, and as the node's readiness.
 *
 * Threads:   the first worker.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_STATUS_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_STATUS_H

#include "proxy/routes/heal/healer.h"

void status_set_gauges(const struct healer *h, uint32_t rack);

/* Call it when the node or its own server has started. The node then reports that it is not ready
 * until its server has been repaired and compared. That wait ends after a minute at most, unless
 * the server is being filled. */
void status_begin_catch_up(struct healer *h);
void status_set_readiness(struct healer *h);

#endif

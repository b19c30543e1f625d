/* heal_poll.h - ask the stores for their notes, and find out whether they have restarted.
 *
 * Only the first worker polls. A node of healthy racks asks only its own store. When that store has
 * notes or a mark, the node sends HEAL_QUESTION to the other nodes, which then poll all stores.
 *
 * Threads:   each worker's own; the results go to the others by heal_board.h.
 * Ownership: the results are in struct heal_server. The first worker sets the gauges.
 * Errors:    a server that fails, or is silent for 2 s, counts as away.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_POLL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_POLL_H

#include "proxy/routes/heal/healer.h"

void polls_on_tick(struct healer *h);
/* The next poll gives the store a mark. Only the first worker follows a wish. */
void polls_wish(struct heal_server *s, enum heal_wish wish);

#endif

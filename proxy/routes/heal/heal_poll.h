/* heal_poll.h - polls the servers of racks for their hints, and detects restarts.
 *
 * Only the first worker polls. While all racks are healthy, a node polls only its own server. If
 * that server has hints or a mark, the node notifies the other nodes with HEAL_QUESTION
 * (heal_call.h), and those nodes then poll all servers.
 *
 * Threads:   each worker's own; the results reach the other workers through heal_board.h.
 * Ownership: the results are in struct heal_server. The first worker sets the gauges.
 * Errors:    a server that fails, or is silent for 2 s, counts as unreachable.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_POLL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_POLL_H

#include "proxy/routes/heal/healer.h"

void polls_on_tick(struct healer *h);
/* Make the next poll set a mark on the server. In any worker but the first, this does nothing. */
void polls_want_mark(struct heal_server *s, enum heal_wanted_mark wanted_mark);

#endif

/* heal_poll.h - polls the servers of racks for their hints, and detects restarts.
 *
 * Terms (healer.h has more):
 * - A rack is a pool that holds one replica of each key. A set of racks is a bit mask.
 * - A site is a data center, with one or more racks.
 * - A node is a proxy that runs as Dynomite, in front of its own server.
 * - A hint, as in hinted handoff, says that a rack has missed a write of a key. It is stored on a
 *   server that has the write, the hint's holder.
 * - A report is a hint that healing could not resolve.
 * - A flag replaces hints that a server could not store. It says that a rack may have missed a
 *   write of any of that server's keys.
 * - A mark on a server says that the server must be filled (it gets all its keys from other racks)
 *   or compared (its keys are checked against other racks).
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

/* heal_poll.h - ask each server for its notes, and find out whether its store has restarted.
 *
 * Threads:   the worker's own.
 * Ownership: the results are in struct heal_server. The first worker sets the gauges.
 * Errors:    a server that fails, or is silent for 2 s, counts as away.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_POLL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_POLL_H

#include "proxy/routes/heal/healer.h"

void polls_on_tick(struct healer *h);

#endif

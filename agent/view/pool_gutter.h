/* pool_gutter.h - adds the hosts' reports on the gutter to a pool's status: the servers whose keys
 * the gutter is serving, and the deletes that are pending for each server.
 *
 * Threads:   any; the function is pure.
 * Ownership: the results are in the status's arena.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_POOL_GUTTER_H
#define TWINRING_AGENT_VIEW_POOL_GUTTER_H

#include "agent/view/view.h"

/* `reports` are the nodes below pools/P/gutter. */
void pool_gutter_add(const struct pool_view *v, struct server_votes reports, struct fleet_status *f,
		     struct pool_status *p);

#endif

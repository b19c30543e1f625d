/* pool_gutter.h - adds two things to a pool's status: the servers whose keys the gutter is serving,
 * and the number of deletes that are pending for each server.
 *
 * While a cache server is silent, other servers cache its keys; they are called the gutter. If a
 * key is written meanwhile, the silent server is left with a stale value. So the proxy keeps a
 * pending delete for that key, and sends the delete when the server returns. gutter_report.h
 * describes the members that the status gets.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none; members of another type count as missing.
 */
#ifndef TWINRING_AGENT_VIEW_POOL_GUTTER_H
#define TWINRING_AGENT_VIEW_POOL_GUTTER_H

#include "agent/view/view.h"

/* Add the hosts' reports to `pool`. `reports` has the contents of the nodes below pools/P/gutter,
 * each with "server" and "agent" added. `agents` is the list of agents in the status document. */
void pool_gutter_add_hosts(const struct pool_view *v, const json_t *reports, const json_t *agents,
			   json_t *pool);
/* As pool_gutter_add_hosts(), but uses the traffic figures of this host's proxies instead of the
 * tree. */
void pool_gutter_add_local(const struct pool_spec *spec, const json_t *traffic, json_t *pool);

#endif

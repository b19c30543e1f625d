/* pool_slowness.h - which servers of a pool are much slower than their peers, for its status.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed; the lines are a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_POOL_SLOWNESS_H
#define TWINRING_AGENT_VIEW_POOL_SLOWNESS_H

#include <jansson.h>

/* `pool` is a pool of a status, and has its faults. Give it "slow_servers", {SERVER: SLOW} as in
 * slow_server.h, if `reporter` has one of that pool in its own "slow_servers". A server that fails
 * or is out is left out, as that says more. `host` is the reporter's name; or "". */
void pool_slowness_add(json_t *pool, const json_t *reporter, const char *host);
/* The same for all agents of a status. */
void pool_slowness_add_hosts(json_t *pool, const json_t *agents);

/* A sentence for each slow server of that pool. */
json_t *pool_slowness_lines(const json_t *pool);

#endif

/* pool_fit.h - compares a pool with the way in which applications use its Redis directly.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr. An instance that does not answer is left out.
 */
#ifndef TWINRING_AGENT_CTL_SENTINEL_POOL_FIT_H
#define TWINRING_AGENT_CTL_SENTINEL_POOL_FIT_H

#include "agent/ctl/ctl.h"

/* False: a database is in use, or a user is logged in, that the proxies would refuse. It also warns
 * of each replica with `replica-priority 0`. */
bool pool_fits_clients(struct arena *a, const struct pool_spec *pool);

#endif

/* origins.h - the origins of this proxy's pools, for screens: common/model/pool/origin.h.
 *
 * Threads:   main only.
 * Ownership: the result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_ORIGINS_H
#define TWINRING_PROXY_PROCESS_CONTROL_ORIGINS_H

#include "proxy/process/state.h"

/* {POOL: ORIGIN}. NULL: an agent has sent the pools, but not their origins. */
json_t *proxy_origins(const struct proxy *p);

#endif

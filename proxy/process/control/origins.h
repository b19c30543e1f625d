/* origins.h - reports where this proxy's pools come from, for display to operators. The format is
 * in common/model/pool/origin.h.
 *
 * Threads:   main only.
 * Ownership: the result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_ORIGINS_H
#define TWINRING_PROXY_PROCESS_CONTROL_ORIGINS_H

#include "proxy/process/state.h"

/* Returns {POOL: ORIGIN}, or NULL if an agent has sent the pools without their origins. */
json_t *proxy_origins(const struct proxy *p);

#endif

/* notable_json.h - the slow requests and hot keys of all pools, as JSON.
 *
 * Threads:   main only.
 * Ownership: each function returns a new reference.
 * Errors:    none. A snapshot that is NULL gives an empty list.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_NOTABLE_JSON_H
#define TWINRING_PROXY_PROCESS_CONTROL_NOTABLE_JSON_H

#include <jansson.h>

#include "proxy/snapshot/snapshot.h"

/* The newest first, of all pools together as many as one pool keeps. */
json_t *slow_json(const struct snapshot *s);
/* Pool by pool, the hottest key first. */
json_t *hot_json(const struct snapshot *s);

#endif

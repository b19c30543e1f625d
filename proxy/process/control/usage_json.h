/* usage_json.h - what has kept this proxy's pools busy in the last minute, as a report of usage.h.
 *
 * Threads:   main only.
 * Ownership: the report is a new reference.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_USAGE_JSON_H
#define TWINRING_PROXY_PROCESS_CONTROL_USAGE_JSON_H

#include <jansson.h>

#include "proxy/process/state.h"

/* The report always includes the keys, even if the option `page_keys` is off. */
json_t *usage_json(const struct proxy *p);

#endif

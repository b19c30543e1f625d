/* proxy_reports.h - the last report of one kind from each proxy of this host.
 *
 * Threads:   the loop's.
 * Ownership: the caller owns the JSON object `heard`, which is NULL at first.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_FOLLOW_PROXY_REPORTS_H
#define TWINRING_AGENT_FOLLOW_PROXY_REPORTS_H

#include <jansson.h>
#include <stdint.h>

/* `pools`: the proxy's report, by pool. An empty one, or NULL, removes its last report. */
void proxy_reports_note(json_t **heard, const char *proxy, json_t *pools, uint64_t now_us);
/* Forgets reports that are older than 5 s, and returns a new object with the sum of the others. */
json_t *proxy_reports_sum(json_t *heard, uint64_t now_us, void (*add)(json_t *sum, json_t *pools));

#endif

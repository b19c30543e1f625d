/* proxy_reports.h - keeps the last report of each proxy on this host, and merges these reports. The
 * caller has one JSON object, `heard`, for each kind of report.
 *
 * Threads:   the event loop's thread.
 * Ownership: the caller owns the JSON object `heard`, which is NULL at first.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_FOLLOW_PROXY_REPORTS_H
#define TWINRING_AGENT_FOLLOW_PROXY_REPORTS_H

#include <jansson.h>
#include <stdint.h>

/* Store a proxy's new report. `pools` is the report, as an object keyed by pool name. If `pools` is
 * empty or NULL, the proxy's last report is removed. */
void proxy_reports_record(json_t **heard, const char *proxy, json_t *pools, uint64_t now_us);
/* Merge all reports into a new object, and return that object. `add` is called for each report.
 * Reports that are older than 5 s are forgotten instead. */
json_t *proxy_reports_sum(json_t *heard, uint64_t now_us, void (*add)(json_t *sum, json_t *pools));

#endif

/* traffic_sum.h - adds up the traffic of several hosts. ctlmsg.h describes the format for one host.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none. Reports are untrusted, so only known numeric members are used.
 */
#ifndef TWINRING_COMMON_NET_TRAFFIC_SUM_H
#define TWINRING_COMMON_NET_TRAFFIC_SUM_H

#include <jansson.h>

/* Add one host's traffic to `sum`, which starts as an empty object. Rates are added, and averages
 * are weighted by the request rate. For each quantile, the sum keeps the highest value among the
 * hosts. "marked_down" is dropped, because it applies to one host only. */
void traffic_sum_add(json_t *sum, const json_t *traffic);
/* Call this after the last host. */
void traffic_sum_finish(json_t *sum);

#endif

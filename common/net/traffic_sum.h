/* traffic_sum.h - adds up the traffic of several hosts. ctlmsg.h describes the format for one host.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none. Anybody may have written a host's traffic: only known numbers reach the sum.
 */
#ifndef TWINRING_COMMON_NET_TRAFFIC_SUM_H
#define TWINRING_COMMON_NET_TRAFFIC_SUM_H

#include <jansson.h>

/* Begin with an empty object. Rates add up, means are weighted by the requests, and each quantile
 * is the highest among the hosts. "marked_down" is left out: it is about one host. */
void traffic_sum_add(json_t *sum, const json_t *traffic);
/* Call this after the last host. */
void traffic_sum_finish(json_t *sum);

#endif

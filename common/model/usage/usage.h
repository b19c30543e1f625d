/* usage.h - reports on what has kept pools busy in the last minute, and their sums.
 *
 * A report is that of one proxy, one host, or a fleet. reference/control-socket.md of the manual
 * has its members: "proxies", "pools", "slow_servers", and the lists "hot", "clients", "large",
 * "commands", "slowest" and "slow". An entry of a sum names its "hosts".
 *
 * Threads:   any; the functions are pure.
 * Ownership: usage_new() returns a new reference. All arguments are borrowed.
 * Errors:    none. Anybody may have written a report: only known members of the right type reach a
 *            sum.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_USAGE_H
#define TWINRING_COMMON_MODEL_USAGE_USAGE_H

#include <jansson.h>

/* An empty sum. */
json_t *usage_new(void);
/* Add a report to the sum. `host` is the host that has made the report, or "". */
void usage_add(json_t *sum, const json_t *report, const char *host);
/* After the last report: compute shares and means, sort the lists with the highest-ranked entry
 * first, and shorten them. `pool`: keep only this one; NULL: all. */
void usage_finish(json_t *sum, const char *pool);

/* Replace every key of the report by "(hidden)". Such an entry gets "is_hidden". */
void usage_hide_keys(json_t *report);

#endif

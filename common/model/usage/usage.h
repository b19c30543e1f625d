/* usage.h - merge usage reports, which say what has kept the pools busy in the last minute.
 *
 * A report covers one proxy, one host, or a fleet. Its members are "proxies", "pools",
 * "slow_servers", and the lists "hot", "clients", "users", "large", "commands", "slowest" and
 * "slow"; see deploy/doc/reference/control-socket.md. A "sum" is a merged report. Each entry in its
 * lists names the "hosts" that it came from.
 *
 * Threads:   any; the functions are pure.
 * Ownership: usage_new() returns a new reference. All arguments are borrowed.
 * Errors:    none. Reports are untrusted, so only known members of the right type are copied.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_USAGE_H
#define TWINRING_COMMON_MODEL_USAGE_USAGE_H

#include <jansson.h>

/* An empty sum. */
json_t *usage_new(void);
/* Add a report to the sum. `host` is the host that has made the report, or "". */
void usage_add(json_t *sum, const json_t *report, const char *host);
/* Call this function after the last usage_add(). It computes shares and means, sorts the lists in
 * descending order, and truncates them. If `pool` is not NULL, only that pool is kept. */
void usage_finish(json_t *sum, const char *pool);

/* Replace the name of every Redis or memcached key in the report with "(hidden)", and set
 * "is_hidden" in each changed entry. */
void usage_hide_keys(json_t *report);

#endif

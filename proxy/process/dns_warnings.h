/* dns_warnings.h - reports the pools whose DNS names cannot be looked up.
 *
 * Requests keep working while DNS is down, so fault_watch.h, which looks for failing requests, does
 * not notice the problem. A warning's text must stay the same as long as its cause does, because
 * each new text makes the agent write to the fleet's shared configuration.
 *
 * Threads:   main only.
 * Ownership: the result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_DNS_WARNINGS_H
#define TWINRING_PROXY_PROCESS_DNS_WARNINGS_H

#include "proxy/process/state.h"

/* Returns {POOL: TEXT}. A pool is listed if its servers cannot be updated from DNS (option `dns`),
 * or if the lookups of a server's host name have been failing for some time. Such a name is
 * "overdue" (snapshot/addresses.h). */
json_t *dns_warnings(const struct proxy *p);

#endif

/* dns_warnings.h - reports the pools whose DNS names cannot be looked up.
 *
 * Requests go on working while DNS is down, so the problem does not show up as a fault. A warning's
 * text stays the same for as long as its cause does, because the agent writes it into the tree.
 *
 * Threads:   main only.
 * Ownership: the result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_DNS_WARNINGS_H
#define TWINRING_PROXY_PROCESS_DNS_WARNINGS_H

#include "proxy/process/state.h"

/* {POOL: TEXT} for each pool that does not follow its `dns`, or has a server whose name is
 * overdue: see addresses.h. */
json_t *dns_warnings(const struct proxy *p);

#endif

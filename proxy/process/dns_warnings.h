/* dns_warnings.h - say for each pool whether its names cannot be looked up.
 *
 * Requests go on working while DNS is down, so no fault shows this. A text stays the same for as
 * long as its cause: the agent writes it into the tree.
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

/* info_sums.h - joins the replies of several servers to INFO into the text of one server.
 *
 * Amounts are summed, and a ratio is worked out from the sums. Any other field is there only if all
 * servers agree on it. The result depends on no client, so all clients can share it.
 *
 * Threads:   any; the function is pure.
 * Errors:    what is not understood is left out.
 */
#ifndef TWINRING_PROXY_REDIS_INFO_SUMS_H
#define TWINRING_PROXY_REDIS_INFO_SUMS_H

#include "common/base/scratch.h"

#define INFO_ALL_DATABASES UINT32_MAX /* for one server: each under its own name */

/* `replies`: complete and valid, concatenated. An integer after a reply is the number of that
 * server's keys without our own. The section Keyspace gets the servers' database number `db`, under
 * the name db0. Appends nothing without a reply. */
void info_sums_put(struct slice replies, uint32_t db, struct scratch *out);

#endif

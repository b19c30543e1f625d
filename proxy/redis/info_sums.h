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

/* For a single server: list each database under its own name. */
#define INFO_ALL_DATABASES UINT32_MAX

/* `replies` are complete, valid and concatenated. An integer after a reply is the number of that
 * server's keys, not counting our reserved keys. The section Keyspace shows the servers' database
 * `db` under the name db0. Appends nothing if there is no reply. */
void info_sums_put(struct slice replies, uint32_t db, struct scratch *out);

#endif

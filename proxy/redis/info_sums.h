/* info_sums.h - merges the INFO replies of several servers into one, as if from a single server.
 *
 * Amounts are summed, and ratios are computed from the sums. info_sums.c has a table of such rules.
 * A field that matches no rule appears only if all servers agree on it. The result does not depend
 * on the client, so all clients can share it.
 *
 * Threads:   any; the function is pure.
 * Errors:    a field that cannot be parsed is left out.
 */
#ifndef TWINRING_PROXY_REDIS_INFO_SUMS_H
#define TWINRING_PROXY_REDIS_INFO_SUMS_H

#include "common/base/scratch.h"

/* A special value for `db` of info_sums_put(): the section Keyspace then lists all databases, each
 * under its own number. Use it only for a pool of one server. */
#define INFO_ALL_DATABASES UINT32_MAX

/* Appends the merged text. `replies` has the servers' complete and valid replies, concatenated. A
 * server's reply may be followed by an integer: the number of keys on that server, not counting
 * Twinring's internal keys. The section Keyspace covers only the database whose number on the
 * servers is `db`, and calls it db0. Appends nothing if there is no reply. */
void info_sums_put(struct slice replies, uint32_t db, struct scratch *out);

#endif

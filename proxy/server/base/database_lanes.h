/* database_lanes.h - the connections to a server's databases other than 0, for `distribution:
 * single`.
 *
 * A lane is a numbered place for one connection to a server (../dest_lanes.h). A shared connection
 * selects its database once, in its handshake. A later SELECT would be unsafe: the server could
 * refuse it, for example with -BUSY, and still run the requests after it. So each database in use
 * has its own group of lanes: the shared ones and the bypass (retry/gate.h), each for RESP2 and
 * RESP3. A group without connections is reused, so database numbers that the server refuses use no
 * memory.
 *
 * Threads:   its worker's own.
 * Ownership: the state is dest.databases.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DATABASE_LANES_H
#define TWINRING_PROXY_SERVER_BASE_DATABASE_LANES_H

#include "proxy/server/base/dest.h"

/* The database of a client's private connection in such a pool: the client may have changed it. */
enum { DATABASE_ANY = -1 };

/* Gives the database a group, if it has none. The caller must open a connection in that group at
 * once, or the group may be reused. */
void database_lanes_reserve(struct dest *d, uint16_t database);
/* The lane that this client takes with `via`. UINT32_MAX: the database has no group. */
uint32_t database_lanes_find(const struct dest *d, uint32_t client, struct lane_choice via);
/* The database of the connection on this lane, or DATABASE_ANY. */
int32_t database_of_lane(const struct dest *d, uint32_t lane);
void database_lanes_fini(struct dest *d);

#endif

/* database_lanes.h - the lanes for a server's databases other than 0: `distribution: single`.
 *
 * A shared connection selects its database once, in its handshake. A later SELECT could be refused,
 * as with -BUSY, while the requests behind it run. So each database in use has a group of lanes:
 * the shared ones and the bypass, for both dialects. A group without connections is used again, so
 * numbers that the server refuses use no memory.
 *
 * Threads:   its worker's own.
 * Ownership: the state is dest.databases.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DATABASE_LANES_H
#define TWINRING_PROXY_SERVER_BASE_DATABASE_LANES_H

#include "proxy/server/base/dest.h"

/* What a connection has selected, if it is an own lane of such a pool: its clients change that. */
enum { DATABASE_ANY = -1 };

/* Gives the database a group, if it has none. The caller opens a connection of it at once. */
void database_lanes_reserve(struct dest *d, uint16_t database);
/* The lane that this client takes with `via`. UINT32_MAX: the database has no group. */
uint32_t database_lanes_find(const struct dest *d, uint32_t client, struct lane_choice via);
/* The database of the connection on this lane, or DATABASE_ANY. */
int32_t database_of_lane(const struct dest *d, uint32_t lane);
void database_lanes_fini(struct dest *d);

#endif

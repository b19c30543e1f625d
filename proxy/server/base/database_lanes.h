/* database_lanes.h - the connections to a Redis server's databases other than 0, for `distribution:
 * single`.
 *
 * A *lane* is an index in a worker's array of connections to one server (../dest_lanes.h). Most
 * connections are shared by many clients. A shared connection selects its database once, in its
 * handshake. A later SELECT would be unsafe. The server could refuse it, for example with -BUSY,
 * and would then run the requests pipelined behind it in the wrong database.
 *
 * So each database in use has its own *group* of lanes. A group has the lanes of the shared
 * connections, once for RESP2 and once for RESP3. When a group has no connections, it can be reused
 * for another database. A connection is closed if the server refuses its SELECT, so the group of an
 * invalid database soon becomes reusable. Clients therefore cannot use up memory by selecting many
 * invalid databases.
 *
 * Threads:   its worker's own.
 * Ownership: the state is dest.databases.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DATABASE_LANES_H
#define TWINRING_PROXY_SERVER_BASE_DATABASE_LANES_H

#include "proxy/server/base/dest.h"

/* A connection that is reserved for one client may send SELECT. Until the server has accepted that,
 * conn.redis.database is DATABASE_ANY. */
enum { DATABASE_ANY = -1 };

/* Gives the database a group, if it has none. The caller must open a connection in that group at
 * once, because a group without connections may be given to another database. */
void database_lanes_reserve(struct dest *d, uint16_t database);
/* Returns the lane for a request of `client`. `via` gives the request's database, RESP version and
 * kind of lane. Returns UINT32_MAX if via.database has no group. */
uint32_t database_lanes_find(const struct dest *d, uint32_t client, struct lane_choice via);
/* The database in which a connection on this lane begins. */
int32_t database_of_lane(const struct dest *d, uint32_t lane);
void database_lanes_fini(struct dest *d);

#endif

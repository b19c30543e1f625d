/* dest_lanes.h - manages a worker's connections to one server, and chooses the connection for each
 * request. The struct dest that holds these connections is called a *destination*.
 *
 * A *lane* is a numbered place for one connection. Most lanes are shared by many clients. An *own
 * lane* is reserved for one client at a time, for example during WATCH. A request's `via` (struct
 * lane_choice) says which kind of lane it needs.
 *
 * A server keeps the order of requests only within one connection. So a client always uses the same
 * connection to a server.
 *
 * Threads:   its worker's own.
 * Ownership: a destination owns all its connections. Besides those in its lanes, it has one for
 *            health probes, and any quarantined ones, which only wait for outstanding replies.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_DEST_LANES_H
#define TWINRING_PROXY_SERVER_DEST_LANES_H

#include "proxy/server/base/dest.h"

/* Open a connection for `lane`, as conn_open() does. The caller must store it, for example in
 * d->lanes. */
struct conn *dest_open_conn(struct dest *d, uint32_t lane, enum err *err_out);
/* Close all connections of a destination that is being freed. */
void dest_close_conns(struct dest *d);
/* Pass the unanswered requests of all connections to the gutter. Call it before a new request goes
 * to the gutter, so that the older requests reach the gutter first. */
void dest_give_back_open(struct dest *d);
/* Call it when the requests on the connections of `d` may have to be sent again. Retry queues then
 * take them over (retry_hooks.on_trouble). */
void dest_on_trouble(struct dest *d);
/* Close the connections of all own lanes whose number is `first` or higher. */
void dest_close_own_lanes(struct dest *d, uint32_t first);

/* Call it once a second. Closes connections that have had no request for `server_idle_timeout_ms`.
 * Also updates the gauges of queued bytes, which would be too costly to update for each request. */
void dests_on_second(struct core *core);

/* Call it when the server has been renamed, and so has a new set of metrics, `to`. Moves the gauges
 * of the server's connections and requests to that set. */
void dest_move_gauges(struct dest *d, struct server_slot *to);

uint32_t dest_choose_lane(const struct dest *d, uint32_t client, struct lane_choice via);
/* The number of the lane that `req` takes. */
static inline uint32_t dest_lane_of(const struct dest *d, const struct request *req)
{
	const bool has_one = req->via.dialect == 2 && req->via.kind == LANE_SHARED &&
			     req->via.database == 0 && d->pool->spec->server_connections == 1;
	return has_one ? 0 : dest_choose_lane(d, req->lane, req->via);
}
/* Returns the connection for a request of `client` with this `via`, or NULL if that lane has
 * none. */
struct conn *dest_conn(const struct dest *d, uint32_t client, struct lane_choice via);
/* Returns the connection of an own lane, or NULL if that lane has none. */
static inline struct conn *dest_own_conn(const struct dest *d, struct lane_choice via)
{
	return dest_conn(d, 0, dest_own_choice(via.own, via.dialect));
}
/* A faster dest_conn() for a request with LANE_SHARED and database 0. */
static inline struct conn *dest_shared_conn(const struct dest *d, const struct request *req)
{
	const bool has_one = req->via.dialect == 2 && d->pool->spec->server_connections == 1;
	return has_one ? d->lanes[0] : dest_conn(d, req->lane, req->via);
}
/* True if a client's shared RESP2 connection has room for `count` more requests. Despite its name,
 * the parameter `lane` is not a lane's number. It is the client's id, as in request.lane. */
bool dest_has_room(const struct dest *d, uint32_t lane, uint32_t count);

/* The oldest request on the connection that `req` would take; or NULL. */
const struct request *dest_oldest_request(const struct dest *d, const struct request *req);

/* Returns the tag of the memcached process that this request would reach, or 0 if not known. The
 * proxy mixes this number into cas tokens, so that a token is valid only for the process that
 * issued it (codec.tag()). */
uint16_t dest_tag(const struct dest *d, const struct request *req);

#endif

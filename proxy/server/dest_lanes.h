/* dest_lanes.h - the connections of a destination (a server as one worker sees it), and which one a
 * request takes.
 *
 * A *lane* is a numbered place for one connection. Most lanes are shared by many clients. An *own
 * lane* is private to one client at a time, for example during WATCH.
 *
 * Replies come in the order of the requests, which is the only way to match them. A client always
 * uses the same connection to a server, so that its requests run in their order.
 *
 * Threads:   its worker's own.
 * Ownership: a destination owns its lanes, its probe and its quarantined connections.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_DEST_LANES_H
#define TWINRING_PROXY_SERVER_DEST_LANES_H

#include "proxy/server/base/dest.h"

/* As conn_open(). The caller stores the connection. */
struct conn *dest_open_conn(struct dest *d, uint32_t lane, enum err *err_out);
/* Close all connections of a destination that is being freed. */
void dest_close_conns(struct dest *d);
/* Pass the unanswered requests of all connections to the gutter. Call it before a new request goes
 * there, so that older requests arrive first. */
void dest_give_back_open(struct dest *d);
/* Requests on the connections of `d` may have to be sent again: retry_hooks.on_trouble. */
void dest_on_trouble(struct dest *d);
/* Close the connections of the own lanes from number `first` on. */
void dest_close_own_lanes(struct dest *d, uint32_t first);

/* Call it once a second. Closes connections that have had no request for `server_idle_timeout_ms`.
 * Also updates the gauges of the bytes that wait to be sent or answered; doing so for each request
 * is not worth the cost. */
void dests_on_second(struct core *core);

/* The server has been renamed, and so has new counters. Move its gauges of connections and requests
 * to them. */
void dest_move_gauges(struct dest *d, struct server_slot *to);

uint32_t dest_choose_lane(const struct dest *d, uint32_t client, struct lane_choice via);
/* The number of the lane that `req` takes. */
static inline uint32_t dest_lane_of(const struct dest *d, const struct request *req)
{
	const bool has_one = req->via.dialect == 2 && req->via.kind == LANE_SHARED &&
			     req->via.database == 0 && d->pool->spec->server_connections == 1;
	return has_one ? 0 : dest_choose_lane(d, req->lane, req->via);
}
/* The connection that this client takes with `via`; NULL: there is none. */
struct conn *dest_conn(const struct dest *d, uint32_t client, struct lane_choice via);
/* The connection of an own lane. NULL: it is not open, or is no longer open. */
static inline struct conn *dest_own_conn(const struct dest *d, struct lane_choice via)
{
	return dest_conn(d, 0, dest_own_choice(via.own, via.dialect));
}
/* The connection that a request for LANE_SHARED and database 0 takes; NULL: it is not open. */
static inline struct conn *dest_shared_conn(const struct dest *d, const struct request *req)
{
	const bool has_one = req->via.dialect == 2 && d->pool->spec->server_connections == 1;
	return has_one ? d->lanes[0] : dest_conn(d, req->lane, req->via);
}
/* True if the shared RESP2 connection of the client `lane` has room for `count` more requests. */
bool dest_has_room(const struct dest *d, uint32_t lane, uint32_t count);

/* The oldest request on the connection that `req` would take; or NULL. */
const struct request *dest_oldest_request(const struct dest *d, const struct request *req);

/* The tag (codec.tag()) of the server process that this request would reach. 0: not known. */
uint16_t dest_tag(const struct dest *d, const struct request *req);

#endif

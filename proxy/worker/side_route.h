/* side_route.h - a client of a Dynomite node chooses another route than its listener's.
 *
 * Dyno chooses a level of consistency for its connection. A node of another site chooses the route
 * to all racks of this site: server/site_link.h.
 *
 * Threads:   the worker's own.
 * Ownership: the choice is session.side_route.
 * Errors:    are replies.
 */
#ifndef TWINRING_PROXY_WORKER_SIDE_ROUTE_H
#define TWINRING_PROXY_WORKER_SIDE_ROUTE_H

#include "proxy/session/client_state.h"

/* For a command that the codec has refused. True: it is DYNO_CONFIG:CONN_CONSISTENCY, and has its
 * reply. */
bool side_route_take_level(struct client_conn *c, const struct command *cmd);
/* Answer another node's question whether this node heals. */
bool side_route_take_question(struct client_conn *c, const struct command *cmd);
/* Call it for each script. Another node reads our local server's keys with one, to heal them: that
 * script gets the lane of lane_look(). */
void side_route_mark_look(const struct client_conn *c, struct request *req);
/* `input`: all that the client has sent and that is not parsed yet. True: it is the handshake of a
 * site link, and has its reply. */
bool side_route_take_site(struct client_conn *c, struct slice input);
/* True if a node of another site has reset this link. It has counted the unread writes as missed,
 * and may have sent newer ones by another path, so they must not run. */
bool side_route_is_given_up(const struct client_conn *c);

#endif

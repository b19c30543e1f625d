/* side_route.h - lets a client of a Dynomite node choose a different route than its listener's.
 *
 * The Dyno client library chooses a consistency level for its connection. A node of another site
 * chooses the route that writes to all racks of this site: server/site_link.h.
 *
 * Threads:   the worker's own.
 * Ownership: the choice is session.side_route.
 * Errors:    are replies.
 */
#ifndef TWINRING_PROXY_WORKER_SIDE_ROUTE_H
#define TWINRING_PROXY_WORKER_SIDE_ROUTE_H

#include "proxy/session/client_state.h"

/* Call it for a command that the codec has refused. Returns true if it is
 * DYNO_CONFIG:CONN_CONSISTENCY, and has been answered. */
bool side_route_take_level(struct client_conn *c, const struct command *cmd);
/* Answer another node's question whether this node heals. */
bool side_route_take_question(struct client_conn *c, const struct command *cmd);
/* Call it for each script. If it is the script with which another node reads our local server's
 * keys to heal them, it is sent on a separate connection: lane_look(). */
void side_route_mark_look(const struct client_conn *c, struct request *req);
/* `input` is all that the client has sent and that is not parsed yet. Returns true if it is another
 * site's request to forward writes (server/site_link.h), and has been answered. */
bool side_route_take_site(struct client_conn *c, struct slice input);
/* True if this client is a node of another site, and has reset its connection. Its unread writes
 * must then not run: that node has counted them as missed, and may have sent newer ones by another
 * path. */
bool side_route_is_given_up(const struct client_conn *c);

#endif

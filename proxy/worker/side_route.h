/* side_route.h - lets a client of a Dynomite node choose a different route than its listener's.
 * Such a route is a *side route*.
 *
 * A *node* is a proxy that runs as `dynomite`, in front of its local server. Two kinds of clients
 * choose a side route:
 * - The Dyno client library chooses a consistency level for its connection.
 * - A node of another site (data center) chooses the route that writes to all racks of this site:
 *   server/site_link.h.
 *
 * *Healing* repairs racks that have missed writes. This module also recognizes two requests that
 * other nodes send for healing.
 *
 * Threads:   the worker's own.
 * Ownership: the choice is session.side_route.
 * Errors:    the client gets an error reply.
 */
#ifndef TWINRING_PROXY_WORKER_SIDE_ROUTE_H
#define TWINRING_PROXY_WORKER_SIDE_ROUTE_H

#include "proxy/session/client_state.h"

/* Call it for a command that the codec has refused. If the command is DYNO_CONFIG:CONN_CONSISTENCY,
 * this function answers it, and returns true. */
bool side_route_take_level(struct client_conn *c, const struct command *cmd);
/* Another node sends HEAL_QUESTION to ask whether this node runs healing. If `cmd` is that
 * question, this function answers it, and returns true. */
bool side_route_take_question(struct client_conn *c, const struct command *cmd);
/* Call it for each script. For healing, other nodes send a script that reads our local server's
 * keys. If `req` is that script, this function assigns it to a separate connection (lane_look()),
 * on which reads do not affect the keys' LRU order. */
void side_route_mark_check(const struct client_conn *c, struct request *req);
/* `input` is all that the client has sent and that is not parsed yet. A node of another site sends
 * a special command to ask us to forward its writes (server/site_link.h). If `input` is that
 * command, this function answers it, and returns true. */
bool side_route_take_site(struct client_conn *c, struct slice input);
/* True if this client is a node of another site, and has reset its connection. That node considers
 * its unanswered writes failed, and may have sent newer writes by another path. So the writes that
 * are still unread in the client's socket must not run. */
bool side_route_is_given_up(const struct client_conn *c);

#endif

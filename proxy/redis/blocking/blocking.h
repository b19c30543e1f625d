/* blocking.h - commands that wait for an element: BLPOP and similar commands, and XREAD with BLOCK.
 *
 * A connection that blocks could not be shared. So clients wait in the proxy. When a server reports
 * that a key has changed, it gets the nonblocking form of the pop. A command's keys may be on
 * different servers. Only one element is ever taken for a client.
 *
 * - wait_command.h: the client's command, and what servers get in its place
 * - waiter.h: one client; which key it takes from, and who gets an element
 * - wait_line.h: one key; its clients in order, and when its server is asked again
 * - wait_request.h: sends the requests, and awaits late answers
 * - put_back.h: returns elements whose client has gone
 * - server/tracking/tracker.h: the connection on which a server reports changes
 *
 * A pop that gets no answer may have taken an element. Its client gets the error, even if it is
 * waiting for other keys too. After a timeout, no pop is sent for that key until the answer has
 * come or the connection is closed: owed_pops.h.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_BLOCKING_H
#define TWINRING_PROXY_REDIS_BLOCKING_BLOCKING_H

#include "proxy/session/client_state.h"

/* BLPOP and similar commands: the client gets one answer, later, and is not read until then. */
void client_wait(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* The client gets no further element, only the replies to its earlier requests. Does nothing if the
 * client is not waiting. */
void client_end_wait(struct client_conn *c);
/* CLIENT UNBLOCK: as if the client had timed out, or with an error. False: it is not waiting. */
bool client_unblock(struct client_conn *c, bool with_error);
/* Call it when the worker has a new view (snapshot), while the old one still exists. */
void waits_adopt(struct worker *w);
/* The worker is exiting: elements that are still being returned to their servers are lost. */
void waits_close(struct worker *w);
/* True if the client can restart its wait in another process, without losing an element or the
 * order of its replies. */
bool client_may_stop_waiting(const struct client_conn *c);
/* Append the client's command to `out`, with the remaining timeout, and end its wait. */
void client_stop_waiting(struct client_conn *c, struct scratch *out);

#endif

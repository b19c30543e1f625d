/* blocking.h - commands that wait for an element: BLPOP and similar commands, and XREAD with BLOCK.
 *
 * Clients share the connections to a server, so no command may block there. Instead, the client
 * waits in the proxy. When a server reports that a key has changed (CLIENT TRACKING), the proxy
 * sends that server the nonblocking form of the command, such as LPOP. This request is called a
 * pop. A command's keys may be on different servers. Even so, the proxy sends only one pop at a
 * time for each client, because two pops at once could take two elements for a client that wants
 * one.
 *
 * - wait_command.h: the client's command, and its nonblocking form
 * - waiter.h: one waiting client; chooses the key to pop, and the client for each element
 * - wait_line.h: the queue of clients for one key; decides when to ask the key's server again
 * - wait_request.h: sends the requests, and awaits late answers
 * - put_back.h: returns elements whose client has gone
 * - server/tracking/tracker.h: the connection on which a server reports changes
 *
 * If a pop gets no answer, the server may still have removed an element. So the client gets an
 * error at once, even if its other keys are on healthy servers. If a pop has timed out, the proxy
 * sends the next pop for that key only after the late answer has come, or after the connection has
 * closed (owed_pops.h).
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_BLOCKING_H
#define TWINRING_PROXY_REDIS_BLOCKING_BLOCKING_H

#include "proxy/session/client_state.h"

/* Starts a blocking command. The proxy reads the client's next command only after this one is
 * answered. */
void client_wait(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Ends the client's wait without an answer. The client still gets the replies to its earlier
 * requests. Does nothing if the client is not waiting. */
void client_end_wait(struct client_conn *c);
/* For CLIENT UNBLOCK: ends the client's wait as if it had timed out, or with an error. Returns
 * false if the client is not waiting. */
bool client_unblock(struct client_conn *c, bool with_error);
/* If the client is waiting, it gets the end of its connection in place of an answer. So does a
 * client that is between two waits, if it begins the next one within about 2 s. */
void client_disconnect_waiter(struct client_conn *c);
/* Call it when the client's database was fenced, or has moved. If the client is waiting, its
 * command begins again, with the remaining timeout. A pop in flight ends first. */
void client_move_wait(struct client_conn *c);
/* Call it when the worker has a new version of the configuration (a view), before the old version
 * is freed. */
void waits_adopt(struct worker *w);
/* Call it when the worker exits. Elements that are still being put back are saved in a file if
 * possible (put_back.h), and are otherwise lost. */
void waits_close(struct worker *w);
/* True if the client can restart its wait in another process, without losing an element or the
 * order of its replies. */
bool client_may_stop_waiting(const struct client_conn *c);
/* For a handover to another process: ends the client's wait, and appends its blocking command to
 * `out`, with the remaining timeout. */
void client_stop_waiting(struct client_conn *c, struct scratch *out);

#endif

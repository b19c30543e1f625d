/* blocking.h - commands that wait for an element: BLPOP and its like, XREAD with BLOCK.
 *
 * A connection that blocks could not be shared, so servers are asked again and again, without
 * blocking. Clients that wait for the same stand in one line, and servers are asked for the first
 * of them alone: a thousand idle workers of a queue cost one short request every 100 ms. Keys may
 * be on different servers; they are asked in the client's order, and only one element is ever
 * taken. Should its client have gone meanwhile, it is the next one's, or is put back.
 *
 * A pop that gets no answer may have taken an element. The first client of the line gets the
 * error, also if it waits for other keys too. After a timeout no pop is sent for that key until
 * the answer has come or the connection is closed: owed_pops.h.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_H
#define TWINRING_PROXY_REDIS_BLOCKING_H

#include "proxy/session/client_state.h"

/* BLPOP and its like: the client gets one answer, later, and is not read until then. */
void client_wait(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* It is to get no element any more, only what it asked for before. Does nothing for one that does
 * not wait. */
void client_end_wait(struct client_conn *c);
/* CLIENT UNBLOCK: as if its time were over, or with an error. False: it does not wait. */
bool client_unblock(struct client_conn *c, bool with_error);
/* The worker ends: elements that are still on their way back to their servers are lost. */
void waits_close(struct worker *w);
/* Can it begin to wait anew elsewhere, without losing an element or its place in its replies? */
bool client_may_stop_waiting(const struct client_conn *c);
/* Then append its command to `out`, with the time that is left, and forget it. */
void client_stop_waiting(struct client_conn *c, struct scratch *out);

#endif

/* watch_fetch.h - moves keys to their new server before a WATCH or its EXEC, while a transition is
 * changing the pool's servers.
 *
 * WATCH at a key's old server would miss the writes that go to the key's new server. So the proxy
 * first moves the keys of a WATCH to their new server, as it does for a write, and then watches
 * them there. Before EXEC, the proxy moves the keys of the queued commands. This module calls such
 * a move a *fetch*.
 *
 * During a fetch, the command stays in the client's input buffer. The command is parsed again when
 * the keys have arrived. If the worker has a newer configuration (snapshot) by then, the keys are
 * fetched again.
 *
 * A guard is a client's state for WATCH (watch.h). It includes a lane, the client's private
 * connections to the servers.
 *
 * Threads:   the worker's own.
 * Ownership: the state is guard.fetch. If the client disconnects during a fetch, this module frees
 *            the guard when all fetches have ended.
 * Errors:    an error counts as a change of the watched keys. The first error becomes the reply to
 *            the command.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_WATCH_FETCH_H
#define TWINRING_PROXY_REDIS_TRANSACTION_WATCH_FETCH_H

#include "proxy/session/client_state.h"

/* `cmd` is a WATCH or EXEC that has not been started. Returns true if keys are being moved; the
 * client resumes when they have arrived. */
bool watch_fetch_must_wait(struct client_conn *c, const struct command *cmd);

#endif

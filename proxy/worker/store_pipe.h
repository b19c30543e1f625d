/* store_pipe.h - a pipe: a client connection whose bytes pass unchanged to and from the only server
 * of its pool.
 *
 * `twinringctl copies` needs commands that the proxy does not forward, such as memcached's list of
 * keys. It needs them even while the node answers no reads. common/proto/store_access.h has the
 * commands that open a pipe.
 *
 * Threads:   its worker's own.
 * Ownership: the worker's list. A pipe ends when either side closes.
 * Errors:    close both sides.
 */
#ifndef TWINRING_PROXY_WORKER_STORE_PIPE_H
#define TWINRING_PROXY_WORKER_STORE_PIPE_H

#include "proxy/session/client_state.h"

/* `input` is all that the client has sent and that is not parsed yet. Returns true if the client
 * asks for a pipe, and may have one. `c` is then closed, and the pipe owns its socket. */
bool store_pipe_begin(struct client_conn *c, struct slice input);
void store_pipes_close(struct worker *w);

#endif

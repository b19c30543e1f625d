/* store_pipe.h - a client connection that leads straight to the only server of its pool.
 *
 * `twinringctl copies` needs commands that the proxy does not forward, such as memcached's list of
 * keys, and it needs them while the node answers no reads. common/proto/store_access.h has the
 * words that open a pipe.
 *
 * Threads:   its worker's own.
 * Ownership: the worker's list. A pipe ends when either side closes.
 * Errors:    close both sides.
 */
#ifndef TWINRING_PROXY_WORKER_STORE_PIPE_H
#define TWINRING_PROXY_WORKER_STORE_PIPE_H

#include "proxy/session/client_state.h"

/* `input`: all that the client has sent and that is not parsed yet. True: it asks for a pipe, and
 * may have one. Then `c` is closed, and the pipe has its socket. */
bool store_pipe_begin(struct client_conn *c, struct slice input);
void store_pipes_close(struct worker *w);

#endif

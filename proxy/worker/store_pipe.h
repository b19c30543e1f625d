/* store_pipe.h - turns a client's connection into a *pipe*, whose bytes pass unchanged to and from
 * the only server of its pool.
 *
 * `twinringctl copies` uses pipes to reach the server behind a Dynomite node. That tool needs
 * commands that the proxy does not forward, such as the one that lists memcached's keys. The tool
 * must also be able to read while the node refuses ordinary reads. common/proto/store_access.h has
 * the commands that open a pipe.
 *
 * Threads:   its worker's own.
 * Ownership: the worker keeps a list of its pipes. A pipe is freed when either side closes.
 * Errors:    any error closes both sides.
 */
#ifndef TWINRING_PROXY_WORKER_STORE_PIPE_H
#define TWINRING_PROXY_WORKER_STORE_PIPE_H

#include "proxy/session/client_state.h"

/* `input` is all that the client has sent and that is not parsed yet. Returns true if the client
 * asks for a pipe, and is allowed to open one. The caller must then not use `c` any more: a new
 * pipe has taken over the client's socket. If opening the pipe has failed, that socket is
 * closed. */
bool store_pipe_begin(struct client_conn *c, struct slice input);
void store_pipes_close(struct worker *w);

#endif

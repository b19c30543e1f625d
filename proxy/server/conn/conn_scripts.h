/* conn_scripts.h - sends a Redis server the scripts that it may not have, before the request that
 * needs them.
 *
 * EVALSHA names a script by its digest. If a server has joined or restarted since the client loaded
 * the script, that server lacks the script. So if the proxy has the script's text (scripts.h), each
 * connection sends a SCRIPT LOAD before its first EVALSHA of that script. A server runs the
 * requests of a connection in order. So the EVALSHA need not wait for the load, is never sent
 * twice, and also works inside MULTI.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.scripts, which is freed with the connection.
 * Errors:    if a script cannot be loaded, the server refuses the EVALSHA, and the client sees why.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_SCRIPTS_H
#define TWINRING_PROXY_SERVER_CONN_CONN_SCRIPTS_H

#include "proxy/server/conn/conn_state.h"

/* Call it before a request with op_info.scripts is queued. Remembers the scripts whose text the
 * request contains, and queues a SCRIPT LOAD for each needed script that the server may not
 * have. */
void conn_prepare_scripts(struct conn *c, const struct request *req);
/* Call it when a request with op_info.scripts has got an error reply. NOSCRIPT means that the
 * server's script cache was flushed, so each script will be loaded again. */
void conn_on_script_error(struct conn *c, struct slice error);

#endif

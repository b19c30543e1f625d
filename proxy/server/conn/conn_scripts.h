/* conn_scripts.h - send a Redis server the scripts that it may not have, before the request that
 * needs them.
 *
 * EVALSHA names a script by its digest. A server that has joined or restarted since the client
 * loaded the script does not have it. So the first EVALSHA of each script on each connection goes
 * behind a SCRIPT LOAD, if scripts.h has the text. A server runs the requests of a connection in
 * their order, so nothing waits, nothing is sent twice, and it also works inside MULTI.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.scripts, which is freed with the connection.
 * Errors:    if a script cannot be loaded, the server refuses the EVALSHA, and the client sees why.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_SCRIPTS_H
#define TWINRING_PROXY_SERVER_CONN_CONN_SCRIPTS_H

#include "proxy/server/conn/conn_state.h"

/* For requests with op_info.scripts, before they are queued: remember the scripts that they bring,
 * and queue those that the server may not have. */
void conn_look_for_scripts(struct conn *c, const struct request *req);
/* The server has refused such a request. After NOSCRIPT it gets all scripts again: its script cache
 * was flushed. */
void conn_on_script_error(struct conn *c, struct slice error);

#endif

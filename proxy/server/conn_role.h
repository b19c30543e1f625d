/* conn_role.h - a new connection checks that it has reached the copy that the search has found.
 *
 * The process behind an address may have been restarted or demoted since the search last asked. So
 * the last question of the greeting is INFO. A replica must be the same process. A primary must be
 * a master. In a pool with a coordinator its label, which the connection has just read, must also
 * name this process and a term that is not older than ours.
 *
 * A node of a Redis Cluster must have its id. Another Cluster's node, or a plain Redis, may have
 * got its address, and would take the writes.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    ERR_NO_PRIMARY: the connection must not be used. The search is told to ask again.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_ROLE_H
#define TWINRING_PROXY_SERVER_CONN_ROLE_H

#include "proxy/server/destination.h"

/* Append the question to `out`. NULL: the server has no replicas, and nothing is to be asked. */
const struct op_info *conn_role_ask(const struct dest *d, struct scratch *out);
enum err conn_role_answer(struct dest *d, struct slice reply);
/* The same for the id of a Cluster's node. A node that refuses the command passes. */
const struct op_info *conn_role_ask_node(struct scratch *out);
enum err conn_role_answer_node(struct dest *d, struct slice reply);

#endif

/* conn_own.h - requests that an open connection creates itself, for example to read the server's
 * label (../base/dest_facts.h).
 *
 * Threads:   a worker's own.
 * Ownership: the frame `bottom` gets the reply, and drops the request.
 * Errors:    if the label shows that our topology is outdated, the server becomes DEST_FENCED, and
 *            the later requests on the connection fail.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_OWN_H
#define TWINRING_PROXY_SERVER_CONN_CONN_OWN_H

#include "proxy/server/conn/conn_state.h"

/* `head` is copied. If `deadline_us` is 0, the pool's timeout applies. */
struct request *conn_queue_own(struct conn *c, const struct op_info *info, struct frame bottom,
			       struct slice head, uint64_t deadline_us);
/* Make the connection read the label periodically. This is for a connection that no coordinator can
 * close with CLIENT KILL, and that must therefore notice a new label by itself. */
void conn_begin_rereading(struct conn *c);
/* For such a connection: queue GET twinring:label, if that is due. */
void conn_reread_label(struct conn *c, uint64_t deadline_us);

/* True if the connection may have selected a database other than 0, which holds our reserved
 * keys. */
bool conn_needs_script_for_own_keys(const struct conn *c);

#endif

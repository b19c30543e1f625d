/* long_read.h - a memcached read of very many keys is served in batches.
 *
 * The proxy holds each reply as a whole, and the reply to such a read may have gigabytes. So
 * it asks for the next keys only when the socket has taken the values of the last ones. The client
 * is paused meanwhile, and sees one reply: all batches but the last lose their END.
 *
 * A long `gat` is also batched, for another reason: memcached takes long lines only for `get` and
 * `gets`, and would close the connection that all clients share.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_MEMCACHED_LONG_READ_H
#define TWINRING_PROXY_MEMCACHED_LONG_READ_H

#include "proxy/session/client_state.h"

enum { LONG_READ_BYTES = 2000 }; /* shorter lines are never served in batches */

/* Pause the client, and ask for the first keys. False: this request is not a long read. */
bool client_begin_long_read(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* Ask for the next keys, if all earlier values are sent. */
void client_continue_long_read(struct client_conn *c);
/* Does nothing for a client without a long read. */
void client_end_long_read(struct client_conn *c);

#endif

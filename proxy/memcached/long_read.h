/* long_read.h - serves a memcached read of very many keys in batches.
 *
 * The proxy holds each reply in memory as a whole, and the reply to such a read may take gigabytes.
 * So the proxy asks for the next batch of keys only after it has written the previous batch's
 * values to the client's socket. The client's further requests are paused meanwhile. The client
 * sees a single reply, because the proxy removes the END of all batches but the last.
 *
 * A long `gat` is also batched, for another reason. memcached accepts long lines only for `get` and
 * `gets`. If it got a long `gat`, memcached would close the proxy's connection, which other clients
 * use too.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_MEMCACHED_LONG_READ_H
#define TWINRING_PROXY_MEMCACHED_LONG_READ_H

#include "proxy/session/client_state.h"

enum { LONG_READ_BYTES = 2000 }; /* a shorter command line is never served in batches */

/* If `cmd` is a long read, pause the client, ask for the first batch of keys, and return true. */
bool client_begin_long_read(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* Ask for the next batch of keys, if all earlier values have been sent to the client. */
void client_continue_long_read(struct client_conn *c);
/* Does nothing for a client without a long read. */
void client_end_long_read(struct client_conn *c);

#endif
